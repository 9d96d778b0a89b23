/** Connects one host's turn at a job, which `@berth/records/jobs` decides, to the code of its steps. */
import { channel } from "node:diagnostics_channel";
import { setTimeout as delay } from "node:timers/promises";
import { isFinished } from "@berth/records/jobs/job";
import { JobRun, type Recovery } from "@berth/records/jobs/job-run";
import type { Task } from "@berth/records/task";
import { AgentError } from "@berth/runtime/agent-error";
import { promiseOf, taskOf } from "../../core/tasks.ts";
import { finishedStep } from "./created-files.ts";
import { failureOf, type GuestJob, type JobProgress, type JobStep } from "./job-schema.ts";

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
  readonly #run: JobRun<GuestJob>;
  readonly #ended = new AbortController();
  readonly #canceled = new AbortController();
  #signal = this.#ended.signal;

  constructor(job: GuestJob, write: (job: GuestJob) => Task, handlerOf: (step: JobStep) => StepHandler) {
    const inStep = <Result>(work: (handler: StepHandler) => Promise<Result>, ...signals: AbortSignal[]) =>
      taskOf(async () => {
        this.#ended.signal.throwIfAborted();
        this.#signal = AbortSignal.any([this.#ended.signal, ...signals]);
        this.progress = {};
        return work(handlerOf(this.step));
      });
    const perform = async (handler: StepHandler) => {
      await handler.perform(this);
      await this.#publish("after");
    };
    this.#run = new JobRun(
      {
        write: (next) => write(isFinished(next) ? { ...next, steps: next.steps.map(finishedStep) } : next),
        perform: () => inStep(perform, ...(this.#canceled.signal.aborted ? [] : [this.#canceled.signal])),
        recover: () => inStep(async (handler) => (await handler.recover?.(this)) ?? "undone"),
        undo: () => inStep(async (handler) => handler.undo?.(this)),
        failureOf,
        isCanceled: () => this.#canceled.signal.aborted,
      },
      job,
    );
  }

  get job(): GuestJob {
    return this.#run.job;
  }

  get guest(): string {
    return this.job.guests[0];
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

  /** Resolves once the job is finished or waits. Rejects if it cannot be stored. */
  run(): Promise<void> {
    return promiseOf(this.#run.run());
  }

  cancel(): void {
    this.#canceled.abort(new AgentError("ABORTED", "the command was canceled"));
  }

  /** Ends the work on this host. A later turn recovers the current step. */
  end(why: string): void {
    this.#ended.abort(new AgentError("ABORTED", why));
  }

  /** Stores at a quorum that the step is about to change something. @param isLocal no other host can recover it */
  async begin(intent?: unknown, isLocal = false): Promise<void> {
    await this.#store(intent, { hasBegun: true, ...(isLocal && { boundTo: this.job.host }) });
    await this.#publish("before");
  }

  async save(intent: unknown): Promise<void> {
    await this.#store(intent, {});
    await this.#publish("during");
  }

  /** The entry is stored with the job's next write. */
  log(entry: GuestJob["log"][number]): void {
    if (!this.job.log.includes(entry)) this.#run.job = { ...this.job, log: [...this.job.log, entry] };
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

  #store(intent: unknown, change: Partial<GuestJob>): Promise<void> {
    return promiseOf(this.#run.save({ ...change, steps: this.job.steps.with(this.#index, { ...this.step, intent }) }));
  }

  async #publish(moment: "before" | "during" | "after"): Promise<void> {
    if (!stepChannel.hasSubscribers) return;
    const { id, steps } = this.job;
    const waits: Promise<unknown>[] = [];
    stepChannel.publish({
      id,
      guest: this.guest,
      steps: steps.map(({ kind }) => kind),
      index: this.#index,
      moment,
      waits,
    });
    await Promise.allSettled(waits);
  }
}
