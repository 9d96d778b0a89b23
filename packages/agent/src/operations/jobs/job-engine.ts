/** Runs the jobs of this host, and continues those that were interrupted here or elsewhere. */

import { type HostId, versionHost } from "@berth/claims";
import { compareJobs, continuesAlone, isFinished } from "@berth/records/jobs/job";
import { type RunnerFacts, runnerOf } from "@berth/records/jobs/job-runner";
import { reasonOf } from "@berth/runtime/agent-error";
import type { Service } from "../../core/service.ts";
import { promiseOf } from "../../core/tasks.ts";
import { hostHold } from "../../membership/holds.ts";
import type { AgentSnapshot } from "../../status/agent-snapshot.ts";
import { shortId } from "../../status/items/job-items.ts";
import { guestItemsByName } from "../../status/views/fleet-guests.ts";
import { reachabilityByHost } from "../../status/views/reachability.ts";
import type { FleetAccess } from "../fleet-access.ts";
import { hasQuorum } from "../host-checks.ts";
import type { SnapshotSource } from "../operations.ts";
import type { TaskDependencies } from "../tasks/task-context.ts";
import type { JobRpc } from "./job-rpc.ts";
import { failureOf, type GuestJob, type JobStep } from "./job-schema.ts";
import type { JobStore } from "./job-store.ts";
import { JobTurn, type StepHandler } from "./job-turn.ts";
import { olderTaskStep } from "./older-task-step.ts";
import { type JobPusher, policySteps } from "./policy-steps.ts";
import { powerSteps } from "./power-steps.ts";
import { taskStep } from "./task-step.ts";

interface Dependencies extends TaskDependencies {
  readonly fleet: FleetAccess;
  readonly jobRpc: JobRpc;
  readonly jobStore: JobStore;
  readonly jobSigning: JobPusher;
  readonly guestTasks: { forgetSizes(): void };
}

/** A waiting job is retried after a tenth of the time for which it has waited, within these limits. */
const retryMs = { min: 2_000, max: 30_000 };
const leaseWatchMs = 100;

export class JobEngine implements Service {
  readonly #deps: Dependencies;
  readonly #source: SnapshotSource;
  /** The jobs that this host is starting, taking over or running. */
  readonly #busy = new Set<string>();
  readonly #turns = new Map<string, JobTurn>();
  readonly #retries = new Map<string, { readonly sinceMs: number; readonly dueMs: number }>();
  readonly #canceled = new Set<string>();
  readonly #problems = new Map<string, string>();
  #isStopped = false;

  constructor(deps: Dependencies, source: SnapshotSource) {
    this.#deps = deps;
    this.#source = source;
    deps.jobRpc.register({
      read: (_from, { id }) => ({ job: deps.jobStore.replica.get(id), progress: this.#turns.get(id)?.progress }),
    });
  }

  /** Resolves once the new job is stored. @throws AgentError REFUSED */
  async begin(proposed: GuestJob): Promise<GuestJob> {
    const { journal, replica } = this.#deps.jobStore;
    let job = { ...proposed, host: this.#deps.home.self };
    if (this.#busy.has(job.id) || replica.get(job.id) !== undefined) return replica.get(job.id) ?? job;
    this.#busy.add(job.id);
    try {
      job = await promiseOf(journal.begin(job));
    } catch (error) {
      // Some voters may have the job, and would refuse the guest's next one.
      if (replica.get(job.id) !== undefined)
        await promiseOf(journal.write({ ...job, serial: 2, phase: "undone", failure: failureOf(error) })).catch(
          () => {},
        );
      this.#busy.delete(job.id);
      throw error;
    }
    const text = `job ${shortId(job)}, \`berth ${job.command}\`, begins`;
    this.#deps.eventLog.write({ level: "info", code: "JOB", guest: job.guests[0], text });
    void this.#whileBusy(job.id, () => this.#run(job));
    return job;
  }

  cancel(id: string): void {
    this.#canceled.add(id);
    this.#retries.delete(id);
    this.#turns.get(id)?.cancel();
  }

  tick(): void {
    const { unfinished } = this.#deps.jobStore;
    for (const notes of [this.#retries, this.#canceled, this.#problems])
      for (const id of notes.keys()) if (!unfinished.some((job) => job.id === id)) notes.delete(id);
    const due = unfinished.filter(
      ({ id }) => !this.#busy.has(id) && (this.#retries.get(id)?.dueMs ?? 0) <= performance.now(),
    );
    if (due.length === 0) return;
    const snapshot = this.#source.snapshot();
    for (const job of due)
      if (hasQuorum(snapshot) || continuesAlone(job, snapshot.self))
        void this.#whileBusy(job.id, () => this.#resume(job, snapshot));
  }

  stop(): void {
    this.#isStopped = true;
    for (const turn of this.#turns.values()) turn.end("the agent is stopping");
  }

  /** After a failure, such as a missing quorum or a full state disk, a later tick tries again. */
  async #whileBusy(id: string, work: () => Promise<void>): Promise<void> {
    this.#busy.add(id);
    await work().catch((error: unknown) => {
      const text = `job ${shortId({ id })} does not continue on this host now: ${reasonOf(error)}`;
      if (!this.#isStopped && this.#problems.get(id) !== text)
        this.#deps.eventLog.write({ level: "info", code: "JOB", text });
      this.#problems.set(id, text);
    });
    this.#busy.delete(id);
    const { home, jobStore } = this.#deps;
    const nowMs = performance.now();
    const { sinceMs = nowMs } = (jobStore.replica.get(id)?.host === home.self && this.#retries.get(id)) || {};
    this.#retries.set(id, {
      sinceMs,
      dueMs: nowMs + Math.min(retryMs.max, Math.max(retryMs.min, (nowMs - sinceMs) / 10)),
    });
  }

  async #resume(known: GuestJob, snapshot: AgentSnapshot): Promise<void> {
    const { jobStore, home, domains, eventLog } = this.#deps;
    const facts = this.#factsOf(known, snapshot);
    // A runner that is alive hands a job over only between two turns.
    if (!facts.isRunnerLost && (await jobStore.fetch(known.host, known.id).catch(() => "unknown")) !== undefined)
      return;
    if (compareJobs(jobStore.replica.get(known.id) ?? known, known) !== 0) return;
    const successor = hasQuorum(snapshot) ? runnerOf(known, facts) : known.host;
    if (successor !== home.self) {
      if (successor !== known.host) await jobStore.fetch(successor, known.id).catch(() => {});
      return;
    }
    if (this.#needsLease(known) && (snapshot.claims.leaseRemainingMs <= 0 || domains.observation === undefined)) return;
    const job = await promiseOf(jobStore.journal.takeOver(known));
    if (isFinished(job)) return;
    if (known.waitsFor === undefined || known.host !== home.self)
      eventLog.write({
        level: "info",
        code: "JOB",
        guest: job.guests[0],
        text: `${home.self} continues job ${shortId(job)}, \`berth ${job.command}\``,
      });
    await this.#run(job);
  }

  async #run(job: GuestJob): Promise<void> {
    if (this.#isStopped) return;
    const { jobStore, ownership } = this.#deps;
    const turn = new JobTurn(
      job,
      (next) => jobStore.journal.write(next),
      (step) => this.#handlerOf(job, step),
    );
    if (this.#canceled.has(job.id)) turn.cancel();
    using _watch = setInterval(() => {
      if (compareJobs(jobStore.replica.get(job.id) ?? job, turn.job) > 0)
        turn.end("another host has taken the job over");
      if (this.#needsLease(job) && ownership.standing().leaseRemainingMs <= 0) turn.end("its host has lost its lease");
    }, leaseWatchMs).unref();
    this.#turns.set(job.id, turn);
    await turn.run().finally(() => this.#turns.delete(job.id));
    this.#deps.guestTasks.forgetSizes();
    this.#logResult(turn.job, job);
  }

  /** Another host may recover the job's tasks as soon as this host's lease has expired. */
  #needsLease({ steps, taskHost }: GuestJob): boolean {
    return taskHost === undefined && steps.some(({ task }) => task !== undefined);
  }

  #handlerOf({ taskHost }: GuestJob, { kind, task }: JobStep): StepHandler {
    const { fleet, jobSigning } = this.#deps;
    if (task !== undefined)
      return taskHost === undefined ? taskStep(this.#deps, task) : olderTaskStep(fleet, taskHost, task);
    const handlers = { ...powerSteps(fleet), ...policySteps(fleet, jobSigning) };
    return handlers[kind as keyof typeof handlers];
  }

  #logResult(job: GuestJob, before: GuestJob): void {
    const {
      phase,
      waitsFor,
      failure,
      guests: [guest],
    } = job;
    const name = `job ${shortId(job)}, \`berth ${job.command}\`,`;
    const { eventLog } = this.#deps;
    if (phase === "done") eventLog.write({ level: "info", code: "JOB", guest, text: `${name} is done` });
    else if (isFinished(job))
      eventLog.write({
        level: "warning",
        code: "ACT_FAILED",
        guest,
        text: `${name} ${phase === "undone" ? "is undone" : "failed"}: ${failure?.message}`,
      });
    else if (waitsFor !== before.waitsFor)
      eventLog.write({ level: "info", code: "JOB", guest, text: `${name} waits: ${waitsFor}` });
  }

  #factsOf({ host: runner, guests: [guest] }: GuestJob, snapshot: AgentSnapshot): RunnerFacts {
    const candidates = [...reachabilityByHost(snapshot).values()]
      .filter(({ self, isReachable, peer }) => self || (isReachable && peer?.features.includes("jobs")))
      .flatMap(({ host, member }) => (member?.hypervisor && member.role !== "observer" ? host : []));
    const recordedBy = this.#deps.records.get(guest)?.host;
    return {
      candidates,
      owner: guestItemsByName(snapshot).get(guest)?.[0]?.owner ?? undefined,
      home: candidates.find((host) => versionHost(host) === recordedBy),
      isRunnerLost: isLost(runner, snapshot),
    };
  }
}

/** Whether no peer has heard from a host for longer than a lease lasts. */
function isLost(host: HostId, snapshot: AgentSnapshot): boolean {
  const found = reachabilityByHost(snapshot).get(host);
  if (found?.member === undefined) return true;
  const { self, isReachable, heardBy, keepsLease, ageMs = snapshot.upMs } = found;
  if (self || isReachable || keepsLease || heardBy.length > 0 || hostHold(snapshot.claims, host) !== undefined)
    return false;
  return ageMs > snapshot.claims.config.profile.fenceMs;
}
