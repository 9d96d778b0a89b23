/** Three voters that run the shipped journal and steps on a model of a guest, and can be interrupted at every port call. */
import { isFinished, type Job, type JobBallot, type StepKind, stepTraits } from "../../src/jobs/job.ts";
import { JobJournal, type JournalPorts } from "../../src/jobs/job-journal.ts";
import { JobReplica } from "../../src/jobs/job-replica.ts";
import { JobRun } from "../../src/jobs/job-run.ts";
import { attempt, call, run, type Task } from "../../src/task.ts";

export const hosts = ["h1", "h2", "h3"];

/** `crash` ends the turn, `error` fails the call, and `stall` delays it until the job has been taken over. */
export type Fault = "crash" | "error" | "stall" | "cancel" | "refusal";

export function jobOf(steps: readonly StepKind[], more: Partial<Job> = {}): Job {
  const start = { round: 0, host: "h1", serial: 1, phase: "forward", at: 0, hasBegun: false } as const;
  return { id: "a", guests: ["db"], steps: steps.map((kind) => ({ kind })), ...start, ...more };
}

function* countedVote(replica: JobReplica<Job>, job: Job, promise: JobBallot | undefined) {
  return { ...(yield* replica.vote(job, promise)), countsIn: 1 };
}

/** The voters never change, so every vote counts and nothing waits for a timer. */
export function journalOf(self: string, replica: JobReplica<Job>, voters: string[], peers: JournalPorts<Job>["peers"]) {
  const config = () => ({ number: 1, voters: voters.map((host) => ({ host, voter: host })) });
  const timers = { nowMs: () => 0, after: () => () => {} };
  const voter = { vote: (job: Job, promise: JobBallot | undefined) => countedVote(replica, job, promise) };
  return new JobJournal({ self, replica, voter, peers, config, timers });
}

export class JobFleet {
  readonly faults = new Map<number, Fault>();
  readonly unreachable = new Set<string>();
  /** How far each step is in effect: not at all, half or fully. */
  readonly effects: (0 | 0.5 | 1)[] = [];
  readonly violations: string[] = [];
  readonly stalled: (() => void)[] = [];
  readonly replicas = new Map(hosts.map((host) => [host, new JobReplica<Job>([], function* () {})]));
  points = 0;
  isCanceled = false;
  /** Whether the first write succeeded, so that the client was told that the job runs. */
  isAccepted = false;
  /** What becomes of a step that is found half done. */
  recovery: "done" | "undone" | { kept: string } = "undone";

  replica(host: string): JobReplica<Job> {
    return this.replicas.get(host) as JobReplica<Job>;
  }

  journal(self: string, turn = { isDead: false }): JobJournal<Job> {
    const fleet = this;
    return journalOf(self, this.replica(self), hosts, {
      hosts: () => hosts.filter((host) => host !== self),
      *vote(host, job, promise) {
        yield* fleet.#point(turn, "network");
        if (fleet.unreachable.has(host)) throw new Error("unreachable");
        const vote = yield* countedVote(fleet.replica(host), job, promise);
        yield* fleet.#point(turn, "network");
        return vote;
      },
    });
  }

  begin(job: Job): void {
    run(attempt(this.#turn(job.host, job, true)));
  }

  resume(host: string): void {
    const job = this.replica(host).get("a");
    if (job !== undefined && !isFinished(job)) run(attempt(this.#turn(host, job, false)));
  }

  *#turn(host: string, known: Job, isNew: boolean): Task {
    const [fleet, turn] = [this, { isDead: false }];
    const journal = this.journal(host, turn);
    if (isNew) {
      yield* journal.write(known);
      this.isAccepted = true;
    }
    function* change(index: number, to: 0 | 1): Task {
      for (const state of fleet.effects[index] === to ? [] : ([0.5, to] as const)) {
        yield* fleet.#point(turn, "storage");
        fleet.effects[index] = state;
      }
      yield* fleet.#point(turn, "storage");
    }
    yield* new JobRun<Job>(
      {
        *write(job) {
          yield* fleet.#point(turn, "write");
          yield* journal.write(job);
        },
        *perform(running) {
          const { at, steps } = running.job;
          const kind = steps[at]?.kind as StepKind;
          yield* fleet.#point(turn, fleet.effects[at] ? "storage" : "check");
          yield* running.save({ hasBegun: true });
          if (!isNew && ["retire", "revert-snapshot"].includes(kind)) fleet.violations.push(`${kind} began late`);
          if (!fleet.isAccepted) fleet.violations.push("a refused job ran");
          if (fleet.effects[at] && !stepTraits[kind].isRepeatable) fleet.violations.push(`${kind} was repeated`);
          if (steps.slice(0, at).some((_, index) => fleet.effects[index] !== 1)) fleet.violations.push("out of order");
          yield* change(at, 1);
        },
        *recover({ job: { at } }) {
          yield* fleet.#point(turn, "storage");
          if (fleet.effects[at] !== 0.5) return fleet.effects[at] === 1 ? "done" : "undone";
          if (typeof fleet.recovery === "string") yield* change(at, fleet.recovery === "done" ? 1 : 0);
          return fleet.recovery;
        },
        *undo({ job: { at, steps } }) {
          const kind = steps[at - 1]?.kind ?? "";
          if (!/^(stop|identify|clone|restore|check-former|convert-ova|(new|create|use)-disk)$/.test(kind))
            fleet.violations.push(`${kind} was undone`);
          yield* change(at - 1, 0);
        },
        failureOf: (error) => ({ code: "X", message: String(error), isFinal: error === "refusal" }),
        isCanceled: () => fleet.isCanceled,
      },
      isNew ? known : yield* journal.takeOver(known),
    ).run();
  }

  /** Only a check can refuse. The lease, and not the journal, keeps a stalled host away from the storage. */
  #point(turn: { isDead: boolean }, where: "network" | "write" | "check" | "storage"): Task {
    return call((done) => {
      const proceed = () => done({ ok: true, value: undefined });
      const fault = turn.isDead ? "crash" : this.faults.get(this.points++);
      this.isCanceled ||= fault === "cancel";
      if (fault === "crash") turn.isDead = true;
      else if (fault === "stall" && (where === "write" || where === "check")) this.stalled.push(proceed);
      else if (fault === "error" || (fault === "refusal" && where === "check")) done({ ok: false, error: fault });
      else proceed();
    });
  }
}
