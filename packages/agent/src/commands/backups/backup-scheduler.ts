/**
 * Starts the due backups of this host's guests, one at a time, and reports their state. The first reachable host also
 * stands in for guests that have no host, verifies the backups of deleted ones, and deletes what has expired.
 */

import { type GuestId, type HostId, versionHost } from "@berth/claims";
import type { GuestPromise } from "@berth/model";
import type { Report } from "@berth/p2p/schemas/host-reports";
import { isDue, slotOf } from "@berth/records/backups/schedule";
import { guestOf, isFinished } from "@berth/records/jobs/job";
import { reasonOf } from "@berth/runtime/agent-error";
import type { BackupPlan } from "@berth/runtime/config/backup-plan";
import type { HostContext } from "../../core/host-context.ts";
import { ReplicatedValue } from "../../core/replicated-value.ts";
import type { NoticeOf, Service } from "../../core/service.ts";
import { periodOf } from "../../guests/backup-period.ts";
import type { GuestJob } from "../../jobs/engine/job-schema.ts";
import { commandText, type GuestCommand } from "../command-table.ts";
import type { JobApi } from "../plan-job.ts";
import { reachableHosts, type TaskDependencies } from "../shared/task-context.ts";
import { prune } from "./backup-pruning.ts";
import { lastSlotMs } from "./daily-slot.ts";
import { FirstSeen } from "./first-seen.ts";
import { FolderSummaries, shortened } from "./folder-summaries.ts";
import { knownGuest, promisedGuests, whyExcluded, whyNotInPlain } from "./guest-identity.ts";

interface Dependencies extends TaskDependencies, Pick<HostContext, "clock"> {
  readonly jobs: {
    readonly requests: Pick<JobApi, "submit">;
    readonly signing: { readonly token: string };
    readonly store: { readonly replica: { all(): readonly GuestJob[] } };
  };
}

type GuestState = Report<"backups">["guests"][number];

interface Reading {
  readonly plan: BackupPlan;
  readonly atMs: number;
  readonly isKeeper: boolean;
  readonly problem?: string;
  readonly isExposed?: boolean;
}

interface Attempt {
  readonly notBeforeMs: number;
  readonly problem?: string;
  /** When the job that has succeeded was created, by the wall clock. */
  readonly doneMs?: number;
}

const scheduleOperator = "the backup schedule";
const minuteMs = 60_000;
const readingMs = { good: 10 * minuteMs, failed: minuteMs };
/** A backup also expires while its folder does not change. */
const pruningMs = 3 * 60 * minuteMs;
/** An attempt may read a whole disk before it fails. */
const retryMs = { failed: 60 * minuteMs, interrupted: minuteMs / 4, refused: 5 * minuteMs };

export class BackupScheduler implements Service {
  readonly tickMs = 2_000;
  readonly replicated: ReplicatedValue<"backups">;
  readonly #deps: Dependencies;
  readonly #firstSeen: FirstSeen;
  readonly #folders: FolderSummaries;
  /** The folders that a job has changed, or whose guests have come to this host. */
  readonly #changed = new Set<string>();
  #ownUuids: ReadonlySet<string> = new Set();
  #isRefreshDue = false;
  /** The folders to prune, and the circumstances under which all were last added. */
  readonly #unpruned = new Set<string>();
  #pruningOccasion = "";
  /** The refusals and the earliest next attempts, by command. */
  readonly #attempts = new Map<string, Attempt>();
  readonly #endedJobs = new Set<string>();
  #notice: NoticeOf<"backups"> | undefined;
  #reading: Reading | undefined;
  #isReading = false;
  #isSubmitting = false;
  #isPruning = false;

  constructor(dependencies: Dependencies) {
    this.#deps = dependencies;
    this.#firstSeen = new FirstSeen(dependencies.config.stateDir);
    this.#folders = new FolderSummaries(dependencies.backups);
    this.replicated = new ReplicatedValue(dependencies, "backups", () => this.#notice);
  }

  tick(): void {
    const { backups, home, policy } = this.#deps;
    const { plan } = backups;
    backups.firmware.forgetEnded();
    if (plan === undefined && this.#notice?.isSetUp) this.#publish({ isSetUp: false, guests: [] });
    if (plan === undefined || !home.hypervisor || policy.inForce.generation === 0) return;
    const [promises, hosts] = [promisedGuests(this.#deps), reachableHosts(this.#deps)];
    this.#firstSeen.note([...promises.keys()]);
    const own = [...promises.values()].filter(({ name }) => (this.#hostOf(name, hosts) ?? hosts[0]) === home.self);
    const isKeeper = hosts[0] === home.self;
    const uuids = new Set(own.flatMap((promise) => knownGuest(this.#deps, promise)?.uuid ?? []));
    for (const uuid of uuids.difference(this.#ownUuids)) this.#changed.add(uuid);
    this.#ownUuids = uuids;
    const jobs = this.#deps.jobs.store.replica.all().filter(({ steps }) => steps.some(({ kind }) => isOfBackups(kind)));
    this.#noteEndedJobs(jobs, isKeeper);
    const reading = this.#reading?.plan === plan ? this.#reading : undefined;
    const isOld = (ms: number) => performance.now() - ms > readingMs[reading?.problem ? "failed" : "good"];
    this.#isRefreshDue ||= !this.#isReading && (reading?.isKeeper !== isKeeper || isOld(reading.atMs));
    if (this.#isRefreshDue || this.#changed.size > 0) void this.#read(plan, isKeeper);
    if (reading === undefined) return;
    const { problem, isExposed } = reading;
    // The state of a guest whose folder is being read would be that before its last backup.
    if (this.#isReading && problem === undefined) return;
    const guests = own.map((promise) => this.#stateOf(promise, plan));
    this.#publish({ isSetUp: true, guests, ...(problem && { problem }), ...(isExposed && { isExposed }) });
    const isBusy = jobs.some((job) => job.host === home.self && !isFinished(job) && job.waitsFor === undefined);
    if (problem !== undefined || !this.#hasLease()) return;
    if (isKeeper) void this.#prune(plan);
    if (isBusy || this.#isSubmitting) return;
    const isFree = (command: GuestCommand) =>
      (this.#attempts.get(commandText(command))?.notBeforeMs ?? 0) <= performance.now() &&
      !jobs.some((job) => !isFinished(job) && job.command === commandText(command));
    const next = [...this.#dueBackups(own, guests, plan, hosts), ...this.#dueVerifications(own, promises, isKeeper)];
    const command = next.find(isFree);
    if (command !== undefined) void this.#submit(command);
  }

  #hasLease(): boolean {
    return this.#deps.ownership.standing().leaseRemainingMs > 0;
  }

  /** Returns the guest's owner or home, if that is reachable. */
  #hostOf(guest: GuestId, reachable: readonly HostId[]): HostId | undefined {
    const { ownership, startCheck } = this.#deps;
    const [owner, last] = [ownership.guest(guest)?.claim?.owner, startCheck.recordOf(guest)?.host];
    return reachable.find((host) => (owner ? host === owner : versionHost(host) === last));
  }

  #noteEndedJobs(jobs: readonly GuestJob[], isKeeper: boolean): void {
    const ended = jobs.filter(isFinished).sort((a, b) => a.createdMs - b.createdMs);
    const ids = new Set(ended.map(({ id }) => id));
    for (const id of this.#endedJobs) if (!ids.has(id)) this.#endedJobs.delete(id);
    for (const job of ended.filter(({ id }) => !this.#endedJobs.has(id))) {
      const { id, command, failure, createdMs, host, steps } = job;
      this.#endedJobs.add(id);
      const promise = promisedGuests(this.#deps).get(guestOf(job).replace(/^verification\//, ""));
      const uuid = promise && knownGuest(this.#deps, promise)?.uuid;
      // A job on a deleted guest, or on all guests, may concern any folder.
      if (uuid === undefined) this.#isRefreshDue = true;
      else if (isKeeper || this.#ownUuids.has(uuid)) this.#changed.add(uuid);
      if (host !== this.#deps.home.self && steps[0]?.kind === "back-up") continue;
      const isCanceled = failure?.message.endsWith("canceled") === true;
      const isInterrupted = !isCanceled && (failure?.code === "ABORTED" || failure?.message.includes("interrupted"));
      const failedMs = Math.min(retryMs.failed, promise ? periodOf(promise) : retryMs.failed);
      this.#attempts.set(command, {
        notBeforeMs: performance.now() + (isInterrupted || !failure ? retryMs.interrupted : failedMs),
        ...(failure === undefined && createdMs <= Date.now() && { doneMs: createdMs }),
        ...(failure && !isInterrupted && !isCanceled && { problem: failure.message }),
      });
    }
    for (const [command, { notBeforeMs }] of this.#attempts)
      if (performance.now() - notBeforeMs > 24 * retryMs.failed) this.#attempts.delete(command);
  }

  /** After a failure, what was read before remains the last that is known. */
  async #read(plan: BackupPlan, isKeeper: boolean): Promise<void> {
    if (this.#isReading) return;
    const [isWhole, changed] = [this.#isRefreshDue || this.#reading?.problem !== undefined, [...this.#changed]];
    [this.#isReading, this.#isRefreshDue] = [true, false];
    this.#changed.clear();
    try {
      const read = isWhole ? await this.#folders.refresh(isKeeper ? undefined : this.#ownUuids) : [];
      for (const uuid of changed) if (!read.includes(uuid)) await this.#folders.read(uuid);
      for (const uuid of isKeeper ? [...read, ...changed] : []) this.#unpruned.add(uuid);
      const isExposed = isWhole && !plan.mayBeExposed && (await this.#deps.backups.directory().isExposed());
      if (isWhole) this.#reading = { plan, isKeeper, atMs: performance.now(), isExposed };
    } catch (error) {
      this.#reading = { plan, isKeeper, atMs: performance.now(), problem: shortened(reasonOf(error)) };
    }
    this.#isReading = false;
  }

  #stateOf(promise: GuestPromise, plan: BackupPlan): GuestState {
    const [guest, known] = [promise.name, knownGuest(this.#deps, promise)];
    const folder = this.#folders.all.get(known?.uuid ?? "");
    const summary = folder?.guests.get(known?.id) ?? folder?.otherwise;
    const state = { guest, sinceMs: Math.max(plan.sinceMs, this.#firstSeen.msOf(guest)), ...summary };
    // An operator sees the failure of a further backup in its command.
    const failure =
      isDue(state, slotFor(promise, plan), Date.now()) && this.#attempts.get(commandText({ kind: "back-up", guest }));
    const problem = whyNotInPlain(promise, known?.isEncrypted === true) ?? (failure ? failure.problem : undefined);
    const excluded = whyExcluded(promise, known);
    return { ...state, ...(excluded ? { excluded } : problem && { problem: shortened(problem) }) };
  }

  /** @param states in the order of `own` */
  #dueBackups(own: readonly GuestPromise[], states: readonly GuestState[], plan: BackupPlan, hosts: readonly HostId[]) {
    const due = states.filter((state, index) => {
      const [{ guest }, slotMs] = [state, slotFor(own[index] as GuestPromise, plan)];
      if (state.excluded !== undefined || !isDue(state, slotMs, Date.now())) return false;
      // A backup that has succeeded is not repeated, even if the catalog does not count it. Status reports that guest.
      const hasSucceeded = (this.#attempts.get(commandText({ kind: "back-up", guest }))?.doneMs ?? 0) >= slotMs;
      const canRun = this.#hostOf(guest, hosts) !== undefined || this.#deps.startCheck.recordOf(guest) === undefined;
      return canRun && !hasSucceeded;
    });
    return due
      .sort((a, b) => (a.lastMs ?? 0) - (b.lastMs ?? 0))
      .map(({ guest }): GuestCommand => ({ kind: "back-up", guest, scheduled: true }));
  }

  #dueVerifications(own: readonly GuestPromise[], all: ReadonlyMap<GuestId, GuestPromise>, isKeeper: boolean) {
    const due = [...this.#folders.all].filter(([, { verificationMs }]) => verificationMs <= Date.now());
    if (due.length === 0) return [];
    const promises = new Map([...all.values()].map((promise) => [knownGuest(this.#deps, promise)?.uuid, promise]));
    return due.flatMap(([uuid, { name }]): GuestCommand[] => {
      const promise = promises.get(uuid);
      const isOwn = promise === undefined ? isKeeper : own.includes(promise);
      return isOwn ? [{ kind: "verify-backups", guest: name, uuid, due: true }] : [];
    });
  }

  async #submit(command: GuestCommand): Promise<void> {
    this.#isSubmitting = true;
    const { requests, signing } = this.#deps.jobs;
    await requests
      .submit({ command, operator: scheduleOperator, policy_token: signing.token })
      .catch((error: unknown) => {
        const notBeforeMs = performance.now() + retryMs.refused;
        this.#attempts.set(commandText(command), { notBeforeMs, problem: reasonOf(error) });
      });
    this.#isSubmitting = false;
  }

  /** A host without a lease may not know of a restore or a backup that has begun. */
  async #prune(plan: BackupPlan): Promise<void> {
    if (this.#isPruning) return;
    const occasion = [plan.id, plan.keepDays, plan.keepMonths, Math.floor(Date.now() / pruningMs)].join();
    if (occasion !== this.#pruningOccasion) for (const uuid of this.#folders.all.keys()) this.#unpruned.add(uuid);
    [this.#isPruning, this.#pruningOccasion] = [true, occasion];
    try {
      for (const uuid of this.#unpruned) {
        if (plan !== this.#deps.backups.plan || !this.#hasLease()) break;
        this.#unpruned.delete(uuid);
        const catalog = await this.#deps.backups.catalog(uuid);
        if (await prune(this.#deps, uuid, catalog, plan, this.#folders.dates)) await this.#folders.read(uuid);
      }
    } catch (error) {
      const text = `expired backups cannot be deleted: ${reasonOf(error)}`;
      this.#deps.eventLog.write({ level: "warning", code: "BACKUP", text });
      this.#unpruned.clear();
    }
    this.#isPruning = false;
  }

  #publish(report: Omit<Report<"backups">, "version">): void {
    this.#notice = { kind: "backups", version: 1, ...report };
    this.replicated.publish();
  }
}

const isOfBackups = (kind: string) => ["back-up", "verify-backups", "delete-backups", "restore"].includes(kind);

/** Returns the last moment at which the guest's backup was to begin. A changed time does not apply to the past. */
function slotFor(promise: GuestPromise, { at, atSinceMs = 0 }: BackupPlan): number {
  const slotMs = slotOf(lastSlotMs(at, Date.now()), periodOf(promise), Date.now());
  return slotMs < atSinceMs ? 0 : slotMs;
}
