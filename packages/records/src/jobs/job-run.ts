/** One host's turn at a job: it goes forward, or takes the job back, until the job is finished or has to wait. */
import { attempt, type Task } from "../task.ts";
import { currentStep, isCommitted, isFinished, type Job, type JobFailure, type StepKind, stepTraits } from "./job.ts";

/** `kept` says why the step can be neither completed nor undone, and names the command that continues. */
export type Recovery = "done" | "undone" | { readonly kept: string };

export interface RunPorts<J extends Job> {
  /** Stores the job at a quorum, or fails. */
  write(job: J): Task;
  /** Performs the next step, which changes nothing before it has saved `hasBegun`. */
  perform(run: JobRun<J>): Task;
  /** Completes or undoes the next step, which was interrupted at an unknown point. */
  recover(run: JobRun<J>): Task<Recovery>;
  /** Takes the last completed step back. It can be repeated. */
  undo(run: JobRun<J>): Task;
  failureOf(error: unknown): JobFailure;
  isCanceled(): boolean;
}

const interrupted: JobFailure = { code: "OPERATION_FAILED", message: "the command was interrupted; repeat it" };
const canceled: JobFailure = { code: "REFUSED", message: "the command was canceled" };

export class JobRun<J extends Job> {
  job: J;
  readonly #ports: RunPorts<J>;
  readonly #isResumed: boolean;
  #isWaiting = false;
  /** After a failed write the stored version is unknown, so this turn is over. */
  #failedWrite: { readonly error: unknown } | undefined;

  /** @param job as a quorum has stored it under this host's ballot */
  constructor(ports: RunPorts<J>, job: J) {
    this.#ports = ports;
    this.job = job;
    this.#isResumed = job.round > 0;
  }

  /** @throws the errors of `write` */
  *run(): Task {
    while (!isFinished(this.job) && !this.#isWaiting) {
      const kind = currentStep(this.job);
      const isForward = this.job.phase === "forward";
      if (kind === undefined) yield* this.save({ phase: isForward ? "done" : "undone" });
      else if (!isForward) yield* this.#undo();
      else if (this.job.hasBegun && !stepTraits[kind].isRepeatable) yield* this.#recover();
      else yield* this.#perform(kind);
    }
  }

  *save(change: Partial<J> | Partial<Job>): Task {
    if (this.#failedWrite !== undefined) throw this.#failedWrite.error;
    this.job = { ...this.job, ...change, serial: this.job.serial + 1 };
    const outcome = yield* attempt(this.#ports.write(this.job));
    if (outcome.ok) return;
    this.#failedWrite = outcome;
    throw outcome.error;
  }

  *#perform(kind: StepKind): Task {
    const { isRepeatable, isDestructive } = stepTraits[kind];
    if (!this.job.hasBegun && !isCommitted(this.job)) {
      if (this.#ports.isCanceled()) return yield* this.#giveUp(canceled);
      // The client of a job that never began may have been told that it was refused.
      const neverBegan = this.job.at === 0 && this.job.waitsFor === undefined;
      if (this.#isResumed && (isDestructive || neverBegan)) return yield* this.#giveUp(interrupted);
    }
    const outcome = yield* attempt(this.#ports.perform(this));
    if (outcome.ok) return yield* this.#advance();
    const failure = this.#ports.failureOf(outcome.error);
    // The write also shows that this host may still recover the step.
    if (this.job.hasBegun && !isRepeatable) yield* this.save({ failure });
    else if (!failure.isFinal && (isRepeatable || failure.isPassing || isCommitted(this.job)))
      yield* this.#wait(failure);
    else yield* this.#giveUp(failure);
  }

  *#recover(): Task {
    const outcome = yield* attempt(this.#ports.recover(this));
    if (!outcome.ok) return yield* this.#wait(this.#ports.failureOf(outcome.error));
    if (outcome.value === "done") return yield* this.#advance();
    if (outcome.value !== "undone") {
      const failure = { code: "OPERATION_FAILED", message: outcome.value.kept };
      return yield* this.save({ phase: "failed", failure, waitsFor: undefined });
    }
    const { failure } = this.job;
    if (!isCommitted(this.job) || failure?.isFinal)
      return yield* this.#giveUp(this.#ports.isCanceled() ? canceled : (failure ?? interrupted));
    yield* this.save({ hasBegun: false, failure: undefined });
    if (failure !== undefined) yield* this.#wait(failure);
  }

  *#undo(): Task {
    const outcome = yield* attempt(this.#ports.undo(this));
    if (outcome.ok) yield* this.save({ at: this.job.at - 1, waitsFor: undefined });
    else yield* this.#wait(this.#ports.failureOf(outcome.error));
  }

  #advance(): Task {
    return this.save({ at: this.job.at + 1, hasBegun: false, waitsFor: undefined, failure: undefined });
  }

  #giveUp(failure: JobFailure): Task {
    return this.save({
      phase: isCommitted(this.job) ? "failed" : "backward",
      hasBegun: false,
      waitsFor: undefined,
      failure,
    });
  }

  #wait({ message }: JobFailure): Task {
    this.#isWaiting = true;
    return this.save({ waitsFor: message });
  }
}
