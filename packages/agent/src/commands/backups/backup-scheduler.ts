/**
 * Starts the due backups of this host's guests, one at a time, and reports their state. The first reachable host also
 * stands in for guests that have no host, verifies the backups of deleted ones, and deletes what has expired.
 */

import { type GuestId, type HostId, versionHost } from "@berth/claims";
import type { GuestPromise } from "@berth/model";
import type { Report } from "@berth/p2p/schemas/host-reports";
import { type Backup, type Catalog, GuestBackups } from "@berth/records/backups/catalog";
import { expiredFolders } from "@berth/records/backups/retention";
import { isDue, needsVerification } from "@berth/records/backups/schedule";
import { backupJobName, isFinished } from "@berth/records/jobs/job";
import { reasonOf } from "@berth/runtime/agent-error";
import type { BackupPlan } from "@berth/runtime/config/backup-plan";
import type { HostContext } from "../../core/host-context.ts";
import { ReplicatedValue } from "../../core/replicated-value.ts";
import type { NoticeOf, Service } from "../../core/service.ts";
import type { GuestJob } from "../../jobs/engine/job-schema.ts";
import { commandText, type GuestCommand } from "../command-table.ts";
import type { JobApi } from "../plan-job.ts";
import { reachableHosts, type TaskDependencies } from "../shared/task-context.ts";
import { lastSlotMs } from "./daily-slot.ts";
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
  /** Changes when the catalog may have changed in a way that concerns this host. */
  readonly occasion: string;
  readonly catalog?: Catalog;
  readonly byUuid: ReadonlyMap<string, GuestBackups>;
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
/** An attempt may read a whole disk before it fails. */
const retryMs = { failed: 60 * minuteMs, interrupted: minuteMs / 4, refused: 5 * minuteMs };

export class BackupScheduler implements Service {
  readonly tickMs = 2_000;
  readonly replicated: ReplicatedValue<"backups">;
  readonly #deps: Dependencies;
  /** When each guest was first promised. Those of the first policy may be of any age. */
  #firstSeenMs: Map<GuestId, number> | undefined;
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
    this.replicated = new ReplicatedValue(dependencies, "backups", () => this.#notice);
  }

  tick(): void {
    const { backups, home, policy } = this.#deps;
    const { plan } = backups;
    backups.firmware.forgetEnded();
    if (plan === undefined && this.#notice?.isSetUp) this.#publish({ isSetUp: false, guests: [] });
    if (plan === undefined || !home.hypervisor || policy.inForce.generation === 0) return;
    const [promises, hosts] = [promisedGuests(this.#deps), reachableHosts(this.#deps)];
    this.#noteNewGuests(promises);
    const own = [...promises.values()].filter(({ name }) => (this.#hostOf(name, hosts) ?? hosts[0]) === home.self);
    const jobs = this.#deps.jobs.store.replica.all().filter(({ steps }) => steps.some(({ kind }) => isOfBackups(kind)));
    this.#noteEndedJobs(jobs);
    const occasion = [...own.map(({ name }) => name), ...this.#endedJobs].join();
    const reading = this.#reading?.plan === plan ? this.#reading : undefined;
    const isCurrent = reading?.occasion === occasion;
    if (!isCurrent || performance.now() - reading.atMs > readingMs[reading.catalog ? "good" : "failed"])
      void this.#read(plan, occasion, hosts[0] === home.self);
    if (reading === undefined) return;
    const guests = own.map((promise) => this.#stateOf(promise, reading));
    const { problem, isExposed } = reading;
    this.#publish({ isSetUp: true, guests, ...(problem && { problem }), ...(isExposed && { isExposed }) });
    const isBusy = jobs.some((job) => job.host === home.self && !isFinished(job) && job.waitsFor === undefined);
    if (!isCurrent || isBusy || this.#isSubmitting || !reading.catalog || !this.#hasLease()) return;
    const isFree = (command: GuestCommand) =>
      (this.#attempts.get(commandText(command))?.notBeforeMs ?? 0) <= performance.now() &&
      !jobs.some((job) => !isFinished(job) && job.command === commandText(command));
    const next = [...this.#dueBackups(guests, plan, hosts), ...this.#dueVerifications(own, promises, reading, hosts)];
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

  #noteNewGuests(promises: ReadonlyMap<GuestId, GuestPromise>): void {
    const before = this.#firstSeenMs;
    this.#firstSeenMs = new Map(
      [...promises.keys()].map((name) => [name, before ? (before.get(name) ?? Date.now()) : 0]),
    );
  }

  /** Other hosts' backups concern other guests, but a verification or a restore may concern any. */
  #noteEndedJobs(jobs: readonly GuestJob[]): void {
    const ended = jobs
      .filter((job) => isFinished(job) && (job.host === this.#deps.home.self || job.steps[0]?.kind !== "back-up"))
      .sort((a, b) => a.createdMs - b.createdMs);
    for (const id of this.#endedJobs) if (!ended.some((job) => job.id === id)) this.#endedJobs.delete(id);
    for (const { id, command, failure, createdMs } of ended.filter((job) => !this.#endedJobs.has(job.id))) {
      this.#endedJobs.add(id);
      const isCanceled = failure?.message.endsWith("canceled") === true;
      const isInterrupted = !isCanceled && (failure?.code === "ABORTED" || failure?.message.includes("interrupted"));
      const notBeforeMs = performance.now() + retryMs[isInterrupted || !failure ? "interrupted" : "failed"];
      this.#attempts.set(command, {
        notBeforeMs,
        ...(failure === undefined && createdMs <= Date.now() && { doneMs: createdMs }),
        ...(failure && !isInterrupted && !isCanceled && { problem: failure.message }),
      });
    }
    for (const [command, { notBeforeMs }] of this.#attempts)
      if (performance.now() - notBeforeMs > 24 * retryMs.failed) this.#attempts.delete(command);
  }

  async #read(plan: BackupPlan, occasion: string, isKeeper: boolean): Promise<void> {
    if (this.#isReading) return;
    this.#isReading = true;
    const directory = this.#deps.backups.directory();
    const found = await Promise.all([this.#deps.backups.catalog(), !plan.mayBeExposed && directory.isExposed()]).then(
      ([catalog, isExposed]) => ({ catalog, isExposed, byUuid: GuestBackups.byUuid(catalog) }),
      // What was read before remains the last that is known.
      (error: unknown) => ({ byUuid: this.#reading?.byUuid ?? new Map(), problem: shortened(reasonOf(error)) }),
    );
    this.#reading = { plan, occasion, atMs: performance.now(), ...found };
    this.#isReading = false;
    if (isKeeper && "catalog" in found && plan === this.#deps.backups.plan) await this.#prune(found.catalog, plan);
  }

  #stateOf(promise: GuestPromise, { plan, byUuid, catalog }: Reading): GuestState {
    const [guest, known] = [promise.name, knownGuest(this.#deps, promise)];
    const backups = byUuid.get(known?.uuid ?? "");
    const own = (known && backups?.of(known)) ?? [];
    const last = backups?.lastGood(own);
    const excluded = whyExcluded(promise, known);
    const times = {
      sinceMs: Math.max(plan.sinceMs, this.#firstSeenMs?.get(guest) ?? 0),
      ...(last && { lastMs: last.createdMs }),
    };
    // An operator sees the failure of a further backup in its command.
    const failure =
      isDue(times, lastSlotMs(plan.at, Date.now()), Date.now()) &&
      this.#attempts.get(commandText({ kind: "back-up", guest }));
    const problem = whyNotInPlain(promise, known?.isEncrypted === true) ?? (failure ? failure.problem : undefined);
    const damaged = own.find((backup) => backups?.problemOf(backup) !== undefined);
    const unreadable = catalog?.unreadable.find(({ uuid }) => uuid === known?.uuid);
    const damage =
      (damaged && `${damaged.name}: ${backups?.problemOf(damaged)}`) ??
      (unreadable && `${unreadable.name}: its manifest cannot be read`);
    const isReplaced = damaged ? (last?.serial ?? 0) > damaged.serial : (last?.name ?? "") > (unreadable?.name ?? "");
    return {
      guest,
      ...times,
      ...(excluded ? { excluded } : problem && { problem: shortened(problem) }),
      ...(damage && { damage: shortened(damage), ...(isReplaced && { isReplaced }) }),
      ...(last?.leftOut[0] && { leftOut: shortened(last.leftOut.join(" ")) }),
    };
  }

  #dueBackups(guests: readonly GuestState[], plan: BackupPlan, hosts: readonly HostId[]): GuestCommand[] {
    const nowMs = Date.now();
    const slotMs = lastSlotMs(plan.at, nowMs);
    const canRun = (guest: GuestId) =>
      this.#hostOf(guest, hosts) !== undefined || this.#deps.startCheck.recordOf(guest) === undefined;
    // A backup that has succeeded is not repeated, even if the catalog does not count it. Status reports that guest.
    const hasSucceeded = (guest: GuestId) =>
      (this.#attempts.get(commandText({ kind: "back-up", guest }))?.doneMs ?? 0) >= slotMs;
    return guests
      .filter((state) => state.excluded === undefined && isDue(state, slotMs, nowMs))
      .filter(({ guest }) => canRun(guest) && !hasSucceeded(guest))
      .sort((a, b) => (a.lastMs ?? 0) - (b.lastMs ?? 0))
      .map(({ guest }) => ({ kind: "back-up", guest }));
  }

  #dueVerifications(
    own: readonly GuestPromise[],
    all: ReadonlyMap<GuestId, GuestPromise>,
    { byUuid }: Reading,
    hosts: readonly HostId[],
  ): GuestCommand[] {
    const due = [...byUuid].filter(([, backups]) => needsVerification(backups.all, Date.now()));
    if (due.length === 0) return [];
    const promises = new Map([...all.values()].map((promise) => [knownGuest(this.#deps, promise)?.uuid, promise]));
    return due.flatMap(([uuid, { all: backups }]) => {
      const promise = promises.get(uuid);
      const isOwn = promise === undefined ? hosts[0] === this.#deps.home.self : own.includes(promise);
      return isOwn ? { kind: "verify-backups", guest: (backups[0] as Backup).guest } : [];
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
  async #prune(catalog: Catalog, plan: BackupPlan): Promise<void> {
    const { backups, eventLog } = this.#deps;
    if (this.#isPruning || !this.#hasLease()) return;
    const isInUse = (uuid: string) =>
      backups
        .openJobs()
        .some(
          ({ guests, steps }) =>
            guests.includes(backupJobName(backups.nameOf(uuid) ?? "")) ||
            steps.some(({ task }) => task?.source?.uuid === uuid),
        );
    const [directory, read] = [backups.directory(), new Set<string>()];
    this.#isPruning = true;
    try {
      await this.#storeOwners(catalog);
      // The folders that follow one which stays may be its bases.
      for (const folder of expiredFolders(catalog, plan, Date.now()))
        if (read.has(folder.uuid) || isInUse(folder.uuid) || !(await directory.remove(folder))) read.add(folder.uuid);
    } catch (error) {
      eventLog.write({
        level: "warning",
        code: "BACKUP",
        text: `expired backups cannot be deleted: ${reasonOf(error)}`,
      });
    }
    this.#isPruning = false;
  }

  /** A guest that has no record may get one with its next backup or start, or from a peer, and keeps its claim until then. */
  async #storeOwners(catalog: Catalog): Promise<void> {
    const { backups } = this.#deps;
    const open = new Set(catalog.backups.flatMap(({ uuid, isOwnerInferred }) => (isOwnerInferred ? uuid : [])));
    if (open.size === 0) return;
    const promised = [...promisedGuests(this.#deps).values()].map((each) => ({
      ...knownGuest(this.#deps, each),
      each,
    }));
    const unrecorded = promised.filter(({ isRecorded }) => !isRecorded);
    for (const [uuid, own] of Map.groupBy(catalog.backups, (backup) => backup.uuid)) {
      const isAwaited = unrecorded.some(
        (guest) => guest.uuid === uuid || own.some((at) => at.guest === guest.each.name),
      );
      if (open.has(uuid) && !isAwaited) await backups.directory().writeOwners(uuid, own);
    }
  }

  #publish(report: Omit<Report<"backups">, "version">): void {
    this.#notice = { kind: "backups", version: 1, ...report };
    this.replicated.publish();
  }
}

const isOfBackups = (kind: string) => ["back-up", "verify-backups", "restore"].includes(kind);
const shortened = (text: string) => text.slice(0, 400);
