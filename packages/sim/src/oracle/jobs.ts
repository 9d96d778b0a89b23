/**
 * Checks jobs against what their steps do to processes and storage. One host at a time works on a guest's job, no step
 * runs from an outdated version, a job's pause lasts exactly as long as the job needs it, and every job ends.
 */
import { compareJobs, isExclusive, isFinished, type Job } from "@berth/records/jobs/job";
import type { GuestProcess } from "../host/guest-process.ts";
import type { Machine } from "../host/machine.ts";
import { jobFiles } from "../jobs/job-files.ts";
import type { Effect, JobObserver, WorkingHost } from "../jobs/job-observer.ts";
import { entryOf } from "../time/map-entry.ts";
import type { ObservedFleet } from "./observed-fleet.ts";

/** A running tool, or a block job in `process`. */
interface Work {
  readonly machine: WorkingHost;
  readonly job: Job;
  readonly process?: GuestProcess;
  /** Another host has worked on the guest while this one slept. */
  isOvertaken?: true;
}

interface Pause {
  readonly job: Job;
  /** False until the suspend has returned. */
  isInForce: boolean;
}

export class JobOracle implements JobObserver {
  readonly #fleet: ObservedFleet;
  readonly #work = new Set<Work>();
  readonly #effects = new Map<string, Effect[]>();
  readonly #finished = new Set<string>();
  readonly #pauses = new Map<GuestProcess, Pause>();

  constructor(fleet: ObservedFleet) {
    this.#fleet = fleet;
  }

  effectOf({ id }: Job, index: number): Effect {
    return this.#effects.get(id)?.[index] ?? "none";
  }

  setEffect({ id }: Job, index: number, effect: Effect): void {
    entryOf(this.#effects, id, () => [])[index] = effect;
  }

  stepBegan(job: Job): void {
    const isNext = job.steps.every(({ kind }, index) => {
      return !isExclusive(kind) || this.effectOf(job, index) === (index < job.at ? "complete" : "none");
    });
    if (!isNext) this.#forked(job, `begins step ${job.at + 1}`);
    this.setEffect(job, job.at, "partial");
  }

  toolBegan(machine: WorkingHost, job: Job): (hasCompleted: boolean) => boolean {
    const work = this.#begin({ machine, job });
    return (hasCompleted) => this.#work.delete(work) && hasCompleted && work.isOvertaken !== true;
  }

  /** A block job counts until the job ends it, or its guest first stops executing. Gossip mode excludes nothing. */
  blockJobBegan(machine: WorkingHost, job: Job, process: GuestProcess): void {
    const { mode, changesMode } = this.#fleet.spec.guests.find(({ name }) => name === process.guest) ?? {};
    if (mode === "quorum" && !changesMode && machine.hypervisor.isExecuting(process))
      this.#begin({ machine, job, process });
  }

  pauseBegins(job: Job, process: GuestProcess): void {
    this.#pauses.set(process, { job, isInForce: false });
  }

  paused(process: GuestProcess): void {
    const pause = this.#pauses.get(process);
    if (pause !== undefined) pause.isInForce = process.paused;
  }

  released(job: Job, process: GuestProcess): boolean {
    this.#endBlockJobs(process);
    if (this.#pauses.get(process)?.job.id !== job.id) return false;
    process.pausedManually = false;
    return this.#pauses.delete(process);
  }

  executionChanged(machine: Machine, process: GuestProcess, executing: boolean): void {
    if (!executing) this.#endBlockJobs(process);
    const pause = this.#pauses.get(process);
    if (!executing || pause?.isInForce !== true) return;
    pause.isInForce = false;
    if (process.isManual || this.#finished.has(pause.job.id) || this.#mayBeLost(pause.job)) return;
    const text = `${machine.name} resumes ${process.guest}, which job ${pause.job.id} has paused`;
    this.#fleet.oracle.report("JOB_PAUSE_ENDED", text);
  }

  turnEnded(job: Job): void {
    if (!isFinished(job) || this.#finished.has(job.id)) return;
    this.#finished.add(job.id);
    const expected = { done: "complete", undone: "none" }[job.phase as string];
    const differs = job.steps.some(({ kind }, index) => isExclusive(kind) && this.effectOf(job, index) !== expected);
    if (expected !== undefined && differs) this.#forked(job, `is ${job.phase}`);
    for (const [process, pause] of this.#pauses)
      if (pause.job.id === job.id && pause.isInForce && this.#isOwned(process, job.host))
        this.#fleet.oracle.report("JOB_FORKED", `job ${job.id} has ended, and has left ${process.guest} paused`);
  }

  /** Returns the newest phase of each stored job, in the order of their ids, which begin with a time. */
  phases(): string[] {
    const stored = this.#fleet.machines.flatMap(({ disk }) => jobFiles(disk).flatMap(([, entry]) => entry?.job ?? []));
    const newest = new Map(stored.sort(compareJobs).map((job) => [job.id, job]));
    return [...newest.values()]
      .sort((a, b) => Number.parseInt(a.id, 10) - Number.parseInt(b.id, 10))
      .map(({ phase }) => phase);
  }

  /** Returns the jobs that have not ended, although the hosts that they need are there. */
  livenessViolation(): string[] {
    const { machines, oracle, spec, desiredGuests } = this.#fleet;
    const works = (machine: Machine | undefined) => machine?.isResponsive === true && !machine.isPolicyBroken;
    const hosts = machines.filter((machine) => works(machine) && machine.name === machine.identity);
    const isLost = (host: string | null | undefined) =>
      typeof host === "string" && !works(this.#fleet.machineNamed(host));
    if (!hosts.some(({ isHypervisor }) => isHypervisor) || this.#awaitsRemoval()) return [];
    return hosts.flatMap(({ name, disk }) =>
      jobFiles(disk).flatMap(([, entry]) => {
        if (entry === null || isFinished(entry.job)) return [];
        const { id, host, guests, waitsFor, beganUnder } = entry.job;
        // Only `confirm-dead` ends a process in gossip mode, or one whose claim, and perhaps pin, is no longer known.
        const isForgotten = desiredGuests[spec.guests.findIndex(({ name }) => name === guests[0])]?.promised === false;
        const mayBeUnconfined = oracle.claims.wasReset || isForgotten || oracle.executions.isGossip(guests[0] ?? "");
        if (mayBeUnconfined && isLost(beganUnder?.host)) return [];
        if (this.#fleet.machineNamed(host)?.isPolicyBroken || isLost(oracle.claims.owner(guests[0] ?? "")?.value.owner))
          return [];
        return `according to ${name}, job ${id} is unfinished on ${host}${waitsFor ? `: ${waitsFor}` : ""}`;
      }),
    );
  }

  #begin(work: Work): Work {
    const { job, machine } = work;
    if (this.#finished.has(job.id)) this.#forked(job, "continues after its end");
    for (const other of this.#work) {
      if (other.job.guests[0] !== job.guests[0] || (other.process !== undefined && other.machine === machine)) continue;
      // As for guests, the assumptions allow a waking host one poll of its dead-man.
      if (other.machine.frozen || other.isOvertaken) other.isOvertaken = true;
      else if (!this.#mayBeLost(job, other.job))
        this.#fleet.oracle.report(
          "TWO_RUNNERS",
          `${machine.name} works on job ${job.id} while ${other.machine.name} works on job ${other.job.id}`,
        );
    }
    this.#work.add(work);
    return work;
  }

  #endBlockJobs(process: GuestProcess): void {
    for (const work of this.#work) if (work.process === process) this.#work.delete(work);
  }

  /**
   * Whether the process belongs to the chosen claim, so that it is to execute again. In gossip mode the job's host can
   * replace a silent owner's copy, although the register still names that owner.
   */
  #isOwned(process: GuestProcess, jobHost: string): boolean {
    const { claims, executions } = this.#fleet.oracle;
    const { owner = null } = claims.owner(process.guest)?.value ?? {};
    if (owner === null || (executions.isGossip(process.guest) && owner !== jobHost)) return false;
    return this.#fleet.machineNamed(owner)?.hypervisor.processes.get(process.guest) === process;
  }

  /** Whether lost hosts and damaged files leave no majority with all jobs, until an operator removes those hosts. */
  #awaitsRemoval(): boolean {
    const { machines, spec } = this.#fleet;
    const damaged = spec.faults.flatMap((fault) =>
      fault.kind === "damaged-job" || fault.kind === "wipe-disk" ? fault.host : [],
    );
    const lost = machines.flatMap(({ member, isResponsive, node }) => (member && !isResponsive ? node : []));
    const intact = spec.voters.filter((node) => !damaged.includes(node) && !lost.includes(node));
    return damaged.length > 0 && lost.length > 0 && 2 * intact.length <= spec.voters.length;
  }

  /** Whether a majority of the voters may have lost a job or its latest version. */
  #mayBeLost(job: Job, other?: Job): boolean {
    const { oracle, spec } = this.#fleet;
    const damaged = spec.faults.filter(({ kind }) => kind === "damaged-job" || kind === "wipe-disk");
    return (oracle.claims.wasReset || 2 * damaged.length > spec.voters.length) && job.id !== other?.id;
  }

  #forked(job: Job, what: string): void {
    const effects = job.steps.map((_, index) => this.effectOf(job, index)).join(", ");
    if (!this.#mayBeLost(job))
      this.#fleet.oracle.report("JOB_FORKED", `on ${job.host}, job ${job.id} ${what}, but its effects are: ${effects}`);
  }
}
