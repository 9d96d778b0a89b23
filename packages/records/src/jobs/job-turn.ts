/** One host's turn at a job. It lets no step begin or continue once the turn is over, and kills the step's tools. */
import type { HostId, JobRules, SeenClaim } from "@berth/claims";
import { sleep, type Task, type Timers } from "../task.ts";
import { currentStep, isExclusive, type Job, type JobFailure } from "./job.ts";
import { JobRun, type Recovery } from "./job-run.ts";

/** The code of a job's steps. Before each tool that it starts, it lists the tool and then calls `JobTurn.check`. */
export interface StepPorts {
  /** Calls `JobTurn.begin` before its first change. */
  perform(): Task;
  recover(): Task<Recovery>;
  undo(): Task;
  /** Aborts the step that is being performed, but no later recovery. */
  cancel(): void;
  /** Aborts whatever is in progress. */
  end(why: string): void;
}

/** The processes that this host has started for jobs, including those of earlier agent runs. */
export interface JobTools {
  has(job: string): boolean;
  kill(job: string): void;
}

export interface TurnPorts<J extends Job> {
  readonly self: HostId;
  readonly rules: JobRules;
  readonly timers: Timers;
  readonly tools: JobTools;
  write(job: J): Task;
  /** Says why this host may no longer perform a step of the job. */
  whyOver(job: J): string | undefined;
  /** Returns this host's claim to the job's guest, if it has one. */
  ownClaim(): SeenClaim | undefined;
  /** Whether the claim's host is another one, and may still have the guest's process. */
  isProcessLeft(claim: SeenClaim): boolean;
  failureOf(error: unknown): JobFailure;
}

/** The job waits, or is undone, and a later turn continues it. */
export class TurnInterrupted extends Error {}

/** The step cannot begin yet. The job waits, and can still be canceled. */
export class StepDelayed extends Error {}

const watchMs = 100;
/** A tool that was killed normally exits within this time. */
const toolsWaitMs = 5_000;

export class JobTurn<J extends Job> {
  readonly #ports: TurnPorts<J>;
  readonly #run: JobRun<J>;
  #steps: StepPorts | undefined;
  #isCanceled = false;
  #whyEnded: string | undefined;

  constructor(ports: TurnPorts<J>, job: J) {
    this.#ports = ports;
    this.#run = new JobRun(
      {
        write: ports.write,
        perform: () => this.#attempt((steps) => steps.perform()),
        recover: () => this.#recover(),
        undo: () => this.#attempt((steps) => steps.undo()),
        failureOf: ports.failureOf,
        isCanceled: () => this.#isCanceled,
      },
      job,
    );
  }

  get job(): J {
    return this.#run.job;
  }

  get isCanceled(): boolean {
    return this.#isCanceled;
  }

  /** Changes the job here. Its next write stores the change. */
  amend(change: Partial<J>): void {
    this.#run.job = { ...this.job, ...change };
  }

  /** Returns once the job is finished or waits. @throws if it cannot be stored */
  *run(steps: StepPorts): Task {
    this.#steps = steps;
    let cancelWatch: () => void;
    const watch = (): void => {
      this.#review();
      cancelWatch = this.#ports.timers.after(watchMs, watch);
    };
    cancelWatch = this.#ports.timers.after(watchMs, watch);
    try {
      yield* this.#run.run();
    } finally {
      cancelWatch();
    }
  }

  /** Stores at a quorum that the step is about to change something. @param isLocal no other host can recover it */
  *begin(change: Partial<J>, isLocal: boolean): Task {
    const { self, ownClaim } = this.#ports;
    const beganUnder = isExclusive(currentStep(this.job)) ? ownClaim() : undefined;
    // The first change ends a delay. A step that is repeated until it succeeds keeps its reason.
    const delay = isExclusive(currentStep(this.job)) && { waitsFor: undefined };
    yield* this.save({ ...change, ...delay, hasBegun: true, beganUnder, ...(isLocal && { boundTo: self }) });
  }

  /** The write may have taken longer than the lease has lasted, so the turn is checked afterwards. */
  *save(change: Partial<J>): Task {
    yield* this.#run.save(change);
    this.check();
  }

  /** @throws TurnInterrupted if this host may no longer perform a step */
  check(): void {
    this.#review();
    if (this.#whyEnded !== undefined) throw new TurnInterrupted(this.#whyEnded);
  }

  cancel(): void {
    this.#isCanceled = true;
    this.#steps?.cancel();
  }

  /** Ends the work on this host. A later turn recovers the current step. */
  end(why: string): void {
    if (this.#whyEnded !== undefined) return;
    this.#whyEnded = why;
    this.#ports.tools.kill(this.job.id);
    this.#steps?.end(why);
  }

  #review(): void {
    const why = this.#ports.whyOver(this.job);
    if (why !== undefined) this.end(why);
  }

  *#attempt<Result>(work: (steps: StepPorts) => Task<Result>): Task<Result> {
    const { self, rules, timers, tools } = this.#ports;
    const endMs = timers.nowMs() + toolsWaitMs;
    for (; rules.awaitsTools(tools.has(this.job.id)); yield* sleep(timers, watchMs / 10))
      if (timers.nowMs() > endMs)
        throw new TurnInterrupted(`a tool that it has started on ${self} has not ended; check that host's storage`);
    this.check();
    return yield* work(this.#steps as StepPorts);
  }

  /** Another host may undo what keeps the guest from failing over. But the step ends only where its process is. */
  *#recover(): Task<Recovery> {
    const { rules, isProcessLeft } = this.#ports;
    const recovery = yield* this.#attempt((steps) => steps.recover());
    const { beganUnder, guests } = this.job;
    if (beganUnder === undefined || rules.endsStep(isProcessLeft(beganUnder))) return recovery;
    const { host } = beganUnder;
    throw new TurnInterrupted(
      `${host} may still have the process of ${guests[0]}; the job ends when ${host} is back, the guest has failed over, or \`berth confirm-dead ${host}\` has been run`,
    );
  }
}
