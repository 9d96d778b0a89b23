/**
 * Decides when this host runs a job: its own new ones, and those that were interrupted here or elsewhere. One host at a
 * time performs a job's steps (protocol, step 25).
 */
import type {
  AgentRunId,
  GuestId,
  Host,
  HostId,
  JobPause,
  JobPauseEvent,
  JobRules,
  LeaseTerm,
  Now,
  SeenClaim,
} from "@berth/claims";
import { all, attempt, run, sleep, type Task, type Timers } from "../task.ts";
import {
  compareBallots,
  compareJobs,
  continuesAlone,
  guestOf,
  isFinished,
  type Job,
  type JobBallot,
  needsLease,
} from "./job.ts";
import { fetchJob } from "./job-copies.ts";
import { type JobJournal, JobNotStored } from "./job-journal.ts";
import type { JobPeers } from "./job-peers.ts";
import type { JobReplica } from "./job-replica.ts";
import { type GuestHosts, runnerOf } from "./job-runner.ts";
import { JobTurn, type StepPorts, type TurnPorts } from "./job-turn.ts";

export type JobReport<J extends Job> =
  | { readonly kind: "begins" | "continues"; readonly job: J }
  /** The job is finished or waits. */
  | { readonly kind: "turn-ends"; readonly job: J; readonly before: J }
  | { readonly kind: "problem"; readonly id: string; readonly error: unknown };

export interface EnginePorts<J extends Job> extends Pick<TurnPorts<J>, "tools" | "failureOf"> {
  readonly self: HostId;
  readonly rules: JobRules;
  readonly timers: Timers;
  readonly replica: JobReplica<J>;
  readonly journal: JobJournal<J>;
  readonly peers: JobPeers<J>;
  readonly claims: Pick<Host, "leaseTerm" | "mayRunStep" | "mayRunOn" | "guest" | "jobPauses" | "summary">;
  now(): Now;
  /** Passes an event to the ownership protocol. */
  notify(event: JobPauseEvent): void;
  /** Called at most once per tick, because it may be costly. `isReady`: the hypervisors have been polled. */
  survey(): { readonly hasQuorum: boolean; readonly isReady: boolean; hostsOf(guest: GuestId): GuestHosts };
  /** Returns the code of the steps for one turn. */
  stepsOf(turn: JobTurn<J>): StepPorts;
  report(report: JobReport<J>): void;
}

type Survey = ReturnType<EnginePorts<Job>["survey"]>;

/** What this host remembers about an unfinished job. */
interface Notes {
  isCanceled?: true;
  retry?: { readonly sinceMs: number; readonly dueMs: number } | undefined;
  /** The job's last known turn, with the boot times at which it became known and its host last responded. */
  turn?: JobBallot & { readonly knownMs: number; respondedMs: number };
}

/** A waiting job is retried after a tenth of the time for which it has waited, within these limits. */
const retryMs = { min: 2_000, max: 30_000 };
/** A new job waits this long for a lease, as after the start of the agent. */
const leaseWaitMs = 10_000;
const pollMs = 100;

export class JobEngine<J extends Job> {
  readonly #ports: EnginePorts<J>;
  readonly #notes = new Map<string, Notes>();
  /** The jobs that this host is examining or working on. */
  readonly #busy = new Set<string>();
  /** The jobs for which this host is writing or has written its own ballot. */
  readonly #claimed = new Set<string>();
  readonly #turns = new Map<string, JobTurn<J>>();
  #isStopped = false;

  constructor(ports: EnginePorts<J>) {
    this.#ports = ports;
  }

  /** Returns once the new job is stored. @throws Refusal */
  *begin(proposed: J): Task<J> {
    const { self: host, journal, replica, failureOf } = this.#ports;
    const { id } = proposed;
    if (this.#busy.has(id) || replica.get(id) !== undefined) return replica.get(id) ?? { ...proposed, host };
    this.#busy.add(id);
    this.#claimed.add(id);
    try {
      const term = needsLease(proposed) ? yield* this.#awaitLease() : undefined;
      const job = yield* journal.begin({ ...proposed, host, run: term?.run });
      this.#ports.report({ kind: "begins", job });
      this.#whileBusy(id, this.#run(job, term));
      return job;
    } catch (error) {
      // Some voters may have the job, and would refuse the guest's next one.
      if (replica.get(id) !== undefined)
        yield* attempt(journal.write({ ...proposed, host, serial: 2, phase: "undone", failure: failureOf(error) }));
      this.#busy.delete(id);
      this.#claimed.delete(id);
      throw error;
    }
  }

  cancel(id: string): void {
    Object.assign(this.#notesOf(id), { isCanceled: true, retry: undefined });
    this.#turns.get(id)?.cancel();
  }

  /** Without a lease, this host cannot tell whether another machine with its name is working on the job. */
  mayBeWorking(id: string): boolean {
    const { replica, claims, rules, tools, now } = this.#ports;
    const job = replica.get(id);
    if (this.#claimed.has(id) || rules.awaitsTools(tools.has(id))) return true;
    return (job === undefined || needsLease(job)) && claims.leaseTerm(now()) === undefined;
  }

  /** Call once a second. */
  tick(): void {
    const { self, replica, timers } = this.#ports;
    this.#endOrphanedPauses();
    const { unfinished } = replica;
    for (const id of this.#notes.keys()) if (!unfinished.some((job) => job.id === id)) this.#notes.delete(id);
    const due = unfinished.filter(
      ({ id }) => !this.#busy.has(id) && (this.#notesOf(id).retry?.dueMs ?? 0) <= timers.nowMs(),
    );
    if (due.length === 0 || this.#isStopped) return;
    const survey = this.#ports.survey();
    for (const job of due)
      if (survey.hasQuorum || continuesAlone(job, self)) this.#whileBusy(job.id, this.#resume(job, survey));
  }

  stop(): void {
    this.#isStopped = true;
    for (const turn of this.#turns.values()) turn.end("the agent is stopping");
  }

  /** A pause outlasts its job if an operator has given the job up, or a host of release 0.4.0 has ended it. */
  #endOrphanedPauses(): void {
    const { claims, replica, notify } = this.#ports;
    for (const pause of claims.jobPauses()) {
      if (this.#turns.has(pause.job)) continue;
      const job = replica.get(pause.job);
      if (job !== undefined && isFinished(job)) notify({ kind: "job-pause-ends", ...pause });
      if (job === undefined && !this.#busy.has(pause.job)) this.#whileBusy(pause.job, this.#endPauseOfLostJob(pause));
    }
  }

  /** This host's copy may have been damaged, so the job is gone only if no other host has it either. */
  *#endPauseOfLostJob(pause: JobPause): Task {
    const { peers, replica, notify } = this.#ports;
    const readings = yield* all(peers.hosts().map((host) => attempt(fetchJob(this.#ports, host, pause.job))));
    if (readings.every(({ ok }) => ok) && replica.get(pause.job) === undefined)
      notify({ kind: "job-pause-ends", ...pause });
  }

  #notesOf(id: string): Notes {
    const notes = this.#notes.get(id) ?? {};
    this.#notes.set(id, notes);
    return notes;
  }

  *#awaitLease(): Task<LeaseTerm> {
    const { self, claims, timers, now } = this.#ports;
    for (const endMs = timers.nowMs() + leaseWaitMs; timers.nowMs() < endMs; yield* sleep(timers, pollMs)) {
      const term = claims.leaseTerm(now());
      if (term !== undefined) return term;
    }
    throw new JobNotStored(
      `${self} has no lease or no policy, so it cannot work on the guest's disks; see \`berth status\``,
    );
  }

  /** After a failure, such as a missing quorum or a full state disk, a later tick tries again. */
  #whileBusy(id: string, work: Task): void {
    const { self, replica, timers } = this.#ports;
    this.#busy.add(id);
    run(work, (outcome) => {
      if (!outcome.ok && !this.#isStopped) this.#ports.report({ kind: "problem", id, error: outcome.error });
      this.#busy.delete(id);
      this.#claimed.delete(id);
      const [notes, nowMs] = [this.#notesOf(id), timers.nowMs()];
      const sinceMs = (replica.get(id)?.host === self ? notes.retry?.sinceMs : undefined) ?? nowMs;
      notes.retry = { sinceMs, dueMs: nowMs + Math.min(retryMs.max, Math.max(retryMs.min, (nowMs - sinceMs) / 10)) };
    });
  }

  *#resume(known: J, survey: Survey): Task {
    const ports = this.#ports;
    const { self, replica, journal, claims, rules, now } = ports;
    const { id } = known;
    const runner = yield* this.#examineRunner(known);
    if (runner === "working" || compareJobs(replica.get(id) ?? known, known) !== 0) return;
    const guest = guestOf(known);
    const remote = claims.mayRunOn(guest, now(), known.hasBegun ? known.beganUnder : undefined);
    const process = remote?.host === known.host ? remote.reason : undefined;
    const facts = { ...survey.hostsOf(guest), process, isRunnerLost: runner === "lost" };
    const successor = survey.hasQuorum ? runnerOf(known, facts, rules) : known.host;
    if (successor !== self) {
      if (successor !== known.host) yield* attempt(fetchJob(ports, successor, id));
      return;
    }
    const term = needsLease(known) ? claims.leaseTerm(now()) : undefined;
    if (needsLease(known) && (term === undefined || !survey.isReady)) return;
    this.#claimed.add(id);
    const job = yield* journal.takeOver(known, term?.run);
    if (isFinished(job)) return;
    if (known.waitsFor === undefined || known.host !== self) ports.report({ kind: "continues", job });
    yield* this.#run(job, term);
  }

  /**
   * `idle` and `lost` both mean that the known turn is over for good. The voters refuse a takeover by a host that has
   * missed a later turn.
   */
  *#examineRunner(job: J): Task<"working" | "idle" | "lost"> {
    const { self, claims, rules, now } = this.#ports;
    const { id, host, round, run: agentRun } = job;
    // This host's next turn waits for its lease and for the tools of the last one.
    if (host === self) return "idle";
    const notes = this.#notesOf(id);
    if (notes.turn === undefined || compareBallots(notes.turn, job) !== 0)
      notes.turn = { host, round, knownMs: now().bootMs, respondedMs: now().bootMs };
    const { turn } = notes;
    const reading = yield* attempt(fetchJob(this.#ports, host, id));
    if (reading.ok) {
      turn.respondedMs = now().bootMs;
      return reading.value.mayBeWorking ? "working" : "idle";
    }
    const endedRuns = agentRun === undefined ? [] : yield* this.#endedRuns(host);
    const reason = claims.mayRunStep({ host, run: agentRun, knownMs: turn.knownMs, endedRuns }, now());
    if (rules.takesOver(reason !== undefined)) return "lost";
    // The signer checks the ballot of each change of policy, so a job without a lease may leave a merely silent host.
    const isSilent = now().bootMs - turn.respondedMs > claims.summary(now()).config.profile.fenceMs;
    return !needsLease(job) && isSilent && reason !== "hold" ? "lost" : "working";
  }

  *#endedRuns(host: HostId): Task<AgentRunId[]> {
    const { claims, peers, now } = this.#ports;
    const voters = claims.summary(now()).config.voters.filter((voter) => voter.host !== host);
    const answers = yield* all(voters.map((voter) => attempt(peers.endedRun(voter.host, host))));
    return answers.flatMap((answer) => (answer.ok && answer.value) || []);
  }

  /** @param term the term of the lease in which the job's ballot was written; undefined if the job needs no lease */
  *#run(job: J, term: LeaseTerm | undefined): Task {
    if (this.#isStopped) return;
    const { self, replica, journal, claims, rules, now } = this.#ports;
    const guest = guestOf(job);
    const whyOver = (current: J) => {
      if (compareJobs(replica.get(job.id) ?? current, current) > 0) return "another host has taken the job over";
      const hasLease = term === undefined || rules.continuesTurn(claims.leaseTerm(now())?.number === term.number);
      return hasLease ? undefined : "its host has lost its lease";
    };
    const ownClaim = () => {
      const { owned, claim } = claims.guest(guest) ?? {};
      return owned && claim !== undefined ? { host: self, inc: claim.inc, epoch: claim.epoch } : undefined;
    };
    const isProcessLeft = (seen: SeenClaim) =>
      seen.host !== self && claims.mayRunOn(guest, now(), seen)?.host === seen.host;
    const turn = new JobTurn(
      { ...this.#ports, write: (next) => journal.write(next), whyOver, ownClaim, isProcessLeft },
      job,
    );
    if (this.#notesOf(job.id).isCanceled) turn.cancel();
    this.#turns.set(job.id, turn);
    try {
      yield* turn.run(this.#ports.stepsOf(turn));
    } finally {
      this.#turns.delete(job.id);
    }
    this.#ports.report({ kind: "turn-ends", job: turn.job, before: job });
  }
}
