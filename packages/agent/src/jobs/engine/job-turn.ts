/** Connects one host's turn at a job, which `@berth/records/jobs` decides, to the code of its steps. */
import { channel } from "node:diagnostics_channel";
import { setTimeout as delay } from "node:timers/promises";
import type { JobToolList } from "@berth/dead-man/job-tools";
import { guestOf } from "@berth/records/jobs/job";
import type { Recovery } from "@berth/records/jobs/job-run";
import type { StepPorts, JobTurn as Turn } from "@berth/records/jobs/job-turn";
import { AgentError } from "@berth/runtime/agent-error";
import { withToolSupervisor } from "@berth/storage";
import { promiseOf, taskOf } from "../../core/tasks.ts";
import type { GuestJob, JobProgress, JobStep } from "./job-schema.ts";

export interface StepHandler {
  /** Must call `turn.begin` before its first change. */
  perform(turn: JobTurn): Promise<void>;
  /** Needed unless the step is repeatable. */
  recover?(turn: JobTurn): Promise<Recovery>;
  undo?(turn: JobTurn): Promise<void>;
}

/** For tracing, and for tests that interrupt a job. The job waits for the promises that subscribers add to `waits`. */
const stepChannel = channel("berth:job-step");
const pollMs = 200;

export class JobTurn {
  progress: JobProgress = {};
  readonly ports: StepPorts;
  readonly #turn: Turn<GuestJob>;
  readonly #ended = new AbortController();
  readonly #canceled = new AbortController();
  #signal = this.#ended.signal;

  constructor(turn: Turn<GuestJob>, handlerOf: (step: JobStep) => StepHandler, tools?: JobToolList) {
    this.#turn = turn;
    const supervisor = tools && { admit: (pid: number) => this.#admit(tools, pid) };
    const inStep = <Result>(work: (handler: StepHandler) => Promise<Result>, ...signals: AbortSignal[]) =>
      taskOf(() => {
        this.#signal = AbortSignal.any([this.#ended.signal, ...signals]);
        this.progress = {};
        return withToolSupervisor(supervisor, () => work(handlerOf(this.step)));
      });
    const perform = async (handler: StepHandler) => {
      await handler.perform(this);
      await this.#publish("after");
    };
    this.ports = {
      perform: () => inStep(perform, ...(turn.isCanceled ? [] : [this.#canceled.signal])),
      recover: () => inStep(async (handler) => (await handler.recover?.(this)) ?? "undone"),
      undo: () => inStep(async (handler) => handler.undo?.(this)),
      cancel: () => this.#canceled.abort(new AgentError("ABORTED", "the command was canceled")),
      end: (why) => this.#ended.abort(new AgentError("ABORTED", why)),
    };
  }

  get job(): GuestJob {
    return this.#turn.job;
  }

  get guest(): string {
    return this.step.guest ?? this.job.guests[0];
  }

  get step(): JobStep {
    return this.job.steps[this.#index] as JobStep;
  }

  /** A cancellation aborts only the step that is being performed, and not its recovery. */
  get signal(): AbortSignal {
    return this.#signal;
  }

  get #index(): number {
    return this.job.at - Number(this.job.phase === "backward");
  }

  /** Stores at a quorum that the step is about to change something. @param isLocal no other host can recover it */
  async begin(intent?: unknown, isLocal = false): Promise<void> {
    await promiseOf(this.#turn.begin(this.#withIntent(intent), isLocal));
    await this.#publish("before");
  }

  /** For a step that leaves nothing to recover, in place of {@link begin}. */
  async endWait(): Promise<void> {
    if (this.job.waitsFor !== undefined) await promiseOf(this.#turn.save({ waitsFor: undefined }));
    await this.#publish("before");
  }

  async save(intent: unknown): Promise<void> {
    await promiseOf(this.#turn.save(this.#withIntent(intent)));
    await this.#publish("during");
  }

  /** Reads the lease now, whereas `signal` is aborted by a timer. @throws if this host may no longer perform a step */
  check(): void {
    this.#turn.check();
  }

  /** The entry is stored with the job's next write. */
  log(entry: GuestJob["log"][number]): void {
    if (!this.job.log.includes(entry)) this.#turn.amend({ log: [...this.job.log, entry] });
  }

  /** Polls until nothing is `left`. @throws AgentError OPERATION_FAILED after `limitMs`; the signal's reason */
  async until(limitMs: number, poll: () => Promise<string | undefined>): Promise<void> {
    for (const endMs = performance.now() + limitMs; ; await delay(pollMs)) {
      const left = await poll();
      if (left === undefined) return;
      this.progress = { left };
      this.signal.throwIfAborted();
      if (performance.now() > endMs) throw new AgentError("OPERATION_FAILED", left);
    }
  }

  /** The tool is listed before the lease is read, so the dead-man finds it when that lease expires. */
  #admit(tools: JobToolList, pid: number): () => void {
    const { id, boundTo, hasBegun, phase } = this.job;
    // Until a step has begun, its tools write nothing that a successor uses. That holds for the whole of a backup.
    const release = tools.add(pid, id, boundTo === undefined && (hasBegun || phase !== "forward"));
    this.check();
    return release;
  }

  #withIntent(intent: unknown): Partial<GuestJob> {
    return { steps: this.job.steps.with(this.#index, { ...this.step, intent }) };
  }

  async #publish(moment: "before" | "during" | "after"): Promise<void> {
    if (!stepChannel.hasSubscribers) return;
    const { id, steps } = this.job;
    const waits: Promise<unknown>[] = [];
    stepChannel.publish({
      id,
      guest: guestOf(this.job),
      steps: steps.map(({ kind }) => kind),
      index: this.#index,
      moment,
      waits,
    });
    await Promise.allSettled(waits);
  }
}
