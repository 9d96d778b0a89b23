import type { GuestId, HostId, StartObstacle, StateVersion } from "@berth/claims";
import type { BasePorts } from "../ports.ts";
import { isSameValue } from "../same-value.ts";
import type { StartCheck } from "../start/start-check.ts";
import { run, type Task, within } from "../task.ts";
import type { ReadinessCheck, Verdicts } from "./readiness-check.ts";
import { fitIntoNotice } from "./verdict.ts";

export interface ReadinessPorts extends Omit<BasePorts, "log"> {
  readonly startCheck: Pick<StartCheck, "heldVersion" | "homeOf" | "hasLocalDisk">;
  readonly check: Pick<ReadinessCheck, "run">;
  /** The guests that policy allows on this host, does not want down, and whose driver has a readiness check. */
  candidates(): readonly GuestId[];
  /** The guests that had a process on this host at the last poll, in a new set. */
  activeGuests(): ReadonlySet<GuestId>;
  connectedPeers(): ReadonlySet<HostId>;
  readonly maxNoticeLength: number;
  /** Sends this host's report to all peers if it has changed, and later to each peer that connects. */
  publish(obstacles: readonly StartObstacle[]): void;
}

/** Check interval for guests whose obstacle is new or keeps them off. */
const urgentMs = 5_000;
const newForMs = 60_000;
/** Check interval for all other guests. Each check costs child processes, so larger sets are checked less often. */
const routineMs = (guests: number) => Math.max(30_000, 400 * guests);
/** Delay for batching requests: state records arrive by the hundred, and each check costs a child process. */
const batchMs = 100;
/** Minimum interval between batches, which would follow each other closely while a large fleet starts its guests. */
const spacingMs = (guests: number) => Math.min(2_000, 2 * guests);
/** If more guests than this are unchecked, the report to the peers waits for their results, or for `deferredMs`. */
const reportedAtOnceMax = 32;
const deferredMs = (guests: number) => Math.min(120_000, 60 * guests);
const refreshMs = 2_000;

/** Periodically checks the guests that this host may receive, and passes all hosts' results to the protocol. */
export class Readiness {
  readonly #ports: ReadinessPorts;
  readonly #requested = new Set<GuestId>();
  readonly #checking = new Set<GuestId>();
  /** Guests that could not be checked because the hypervisor did not respond. Their last result stays valid. */
  readonly #unchecked = new Set<GuestId>();
  readonly #obstacles = new Map<GuestId, StartObstacle>();
  #storeObstacles: ReadonlyMap<GuestId, StartObstacle> = new Map();
  /** The record versions that were last reported to the protocol. */
  readonly #held = new Map<GuestId, StateVersion>();
  readonly #changedMs = new Map<GuestId, number>();
  readonly #peers = new Map<HostId, readonly StartObstacle[]>();
  #guests: ReadonlySet<GuestId> = new Set();
  #active: ReadonlySet<GuestId> = new Set();
  #checkedMs = { urgent: 0, blocked: 0, all: 0, requested: Number.NEGATIVE_INFINITY };
  #reportDueMs = Number.POSITIVE_INFINITY;
  #cancelTimer: (() => void) | undefined;
  #isStopped = false;

  constructor(ports: ReadinessPorts) {
    this.#ports = ports;
  }

  onReport(from: HostId, obstacles: readonly StartObstacle[]): void {
    this.#peers.set(from, obstacles);
    // Placement ignores the pending checks of other hosts, of which a new policy can bring thousands.
    this.#feed(
      from,
      obstacles.filter(({ kind }) => kind !== "unchecked"),
    );
  }

  obstacleOn(host: HostId, guest: GuestId): StartObstacle | undefined {
    if (host === this.#ports.self) return this.#ownObstacle(guest);
    return this.#peers.get(host)?.find((each) => each.guest === guest);
  }

  /** Whether the host has sent a readiness report. */
  hasReported(host: HostId): boolean {
    return this.#peers.has(host);
  }

  /** Checks a guest now and publishes the result. Stops waiting if the guest's storage hangs. */
  *refresh(guest: GuestId): Task {
    if (!this.#guests.has(guest)) return;
    yield* within(
      this.#ports,
      refreshMs,
      this.#ports.check.run([guest], (_, verdicts) => this.#applyVerdicts(verdicts)),
    );
  }

  /** Must run before the protocol learns of new guests, so that none is claimed before its first check. */
  onGuestsChanged(): void {
    const before = this.#guests;
    this.#guests = new Set(this.#ports.candidates());
    const [added, removed] = [without(this.#guests, before), without(before, this.#guests)];
    if (added.length + removed.length === 0) return;
    if (before.size === 0) this.#checkedMs.all = this.#ports.nowMs();
    for (const guest of removed) {
      this.#obstacles.delete(guest);
      this.#changedMs.delete(guest);
    }
    this.#feedHeld(removed);
    for (const guest of added) this.#obstacles.set(guest, { guest, why: "not checked yet", kind: "unchecked" });
    this.#publish(added.length > reportedAtOnceMax);
    this.request(added, 0);
  }

  request(guests: Iterable<GuestId> = this.#guests, delayMs = batchMs): void {
    for (const guest of guests) if (this.#guests.has(guest)) this.#requested.add(guest);
    if (this.#requested.size === 0 || this.#isStopped) return;
    if (delayMs > 0 && this.#cancelTimer !== undefined) return;
    this.#cancelTimer?.();
    const spacedMs = this.#checkedMs.requested + spacingMs(this.#guests.size) - this.#ports.nowMs();
    this.#cancelTimer = this.#ports.after(delayMs && Math.max(delayMs, spacedMs), () => this.checkRequested());
  }

  /** Publishes the storage probes' obstacles. Probes detect a loss sooner than the checks, and cover more storage. */
  onStoreObstacles(obstacles: readonly StartObstacle[]): void {
    const before = this.#storeObstacles;
    this.#storeObstacles = new Map(obstacles.map((each) => [each.guest, each]));
    this.request(without(before.keys(), new Set(this.#storeObstacles.keys())));
    if (!this.#isStopped) this.#publish();
  }

  /** Rechecks the peer's guests, which may fail over within seconds and should not be placed on old results. */
  onPeerDown(host: HostId): void {
    this.request(
      [...this.#guests].filter((guest) => this.#ports.guest(guest)?.claim?.owner === host),
      0,
    );
  }

  onProtocolNote({ code, guest }: { readonly code: string; readonly guest?: GuestId }): void {
    if (guest !== undefined && (code === "ACT_FAILED" || code === "RECORD_MISSING")) this.request([guest]);
  }

  tick(): void {
    if (this.#ports.nowMs() >= this.#reportDueMs) this.#publish();
    if (this.#guests.size === 0) return;
    const nowMs = this.#ports.nowMs();
    const isDue = (which: "urgent" | "blocked" | "all", periodMs: number) => {
      if (nowMs - this.#checkedMs[which] < periodMs) return false;
      this.#checkedMs[which] = nowMs;
      return true;
    };
    this.request(this.#startedOrStopped());
    if (isDue("all", routineMs(this.#guests.size))) {
      this.#checkedMs.blocked = nowMs;
      this.request();
    }
    if (isDue("blocked", routineMs(this.#obstacles.size))) this.request(this.#obstacles.keys());
    if (isDue("urgent", urgentMs)) this.request([...this.#unchecked, ...this.#urgent(nowMs)]);
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancelTimer?.();
  }

  onMembersChanged(members: ReadonlySet<HostId>): void {
    for (const host of without(this.#peers.keys(), members)) {
      this.#peers.delete(host);
      this.#feed(host, []);
    }
  }

  /** Returns the guests that started or stopped since the last call, because only a stopped guest has obstacles. */
  #startedOrStopped(): GuestId[] {
    const before = this.#active;
    this.#active = this.#ports.activeGuests();
    return [...without(before, this.#active), ...without(this.#active, before)];
  }

  #urgent(nowMs: number): GuestId[] {
    const up = this.#ports.connectedPeers();
    const isNew = (guest: GuestId) => nowMs - (this.#changedMs.get(guest) ?? 0) < newForMs;
    return without(this.#obstacles.keys(), this.#checking).filter(
      (guest) => isNew(guest) || !up.has(this.#ports.guest(guest)?.claim?.owner ?? ""),
    );
  }

  checkRequested(): void {
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
    this.#checkedMs.requested = this.#ports.nowMs();
    // A guest whose check is in progress stays requested, because that check may have begun before the change.
    const guests = without(this.#requested, this.#checking);
    for (const guest of guests) {
      this.#requested.delete(guest);
      this.#checking.add(guest);
    }
    this.#feedHeld(guests);
    if (guests.length > 0)
      run(this.#ports.check.run(guests, (checked, verdicts) => this.#onChecked(checked, verdicts)));
  }

  #onChecked(guests: readonly GuestId[], verdicts: Verdicts): void {
    for (const guest of guests) {
      this.#checking.delete(guest);
      if (verdicts.has(guest) || !this.#guests.has(guest)) this.#unchecked.delete(guest);
      else this.#unchecked.add(guest);
    }
    this.#applyVerdicts(verdicts);
    this.request([]);
  }

  #applyVerdicts(verdicts: Verdicts): void {
    this.#feedHeld([...verdicts.keys()]);
    let [hasChanged, hasFinding] = [false, false];
    for (const [guest, obstacle] of verdicts) {
      if (!this.#guests.has(guest)) continue;
      const before = this.#obstacles.get(guest);
      const isSameKind = before?.kind === obstacle?.kind && before?.lacksLocalData === obstacle?.lacksLocalData;
      if (before?.why === obstacle?.why && isSameKind) continue;
      hasChanged = true;
      hasFinding ||= obstacle !== undefined || before?.kind !== "unchecked";
      this.#changedMs.set(guest, this.#ports.nowMs());
      if (obstacle === undefined) this.#obstacles.delete(guest);
      else this.#obstacles.set(guest, obstacle);
    }
    if (!hasChanged || this.#isStopped) return;
    const unchecked = [...this.#obstacles.values()].filter(({ kind }) => kind === "unchecked");
    this.#publish(!hasFinding && unchecked.length > reportedAtOnceMax);
  }

  #ownObstacle(guest: GuestId): StartObstacle | undefined {
    const checked = this.#obstacles.get(guest);
    const isDecisive = checked !== undefined && (checked.kind === undefined || checked.kind === "unknown");
    return isDecisive || !this.#guests.has(guest) ? checked : (this.#storeObstacles.get(guest) ?? checked);
  }

  #publish(defersReport = false): void {
    const dueMs = Math.min(this.#reportDueMs, this.#ports.nowMs() + deferredMs(this.#obstacles.size));
    this.#reportDueMs = defersReport ? dueMs : Number.POSITIVE_INFINITY;
    const guests = new Set([...this.#obstacles.keys(), ...this.#storeObstacles.keys()]);
    const obstacles = [...guests].flatMap((guest) => this.#ownObstacle(guest) ?? []);
    if (!defersReport) this.#ports.publish(fitIntoNotice(obstacles, this.#ports.maxNoticeLength));
    this.#feed(this.#ports.self, obstacles);
  }

  /** Reports record versions to the protocol, which compares them with the register's before it fences an owner. */
  #feedHeld(checked: readonly GuestId[]): void {
    const guests = checked.flatMap((guest) => {
      const version = this.#guests.has(guest) ? this.#ports.startCheck.heldVersion(guest) : undefined;
      if (isSameValue(version, this.#held.get(guest))) return [];
      if (version === undefined) this.#held.delete(guest);
      else this.#held.set(guest, version);
      const home = version && this.#ports.startCheck.homeOf(guest);
      const local = version && this.#ports.startCheck.hasLocalDisk(guest) && { hasLocalDisk: true as const };
      return [{ guest, version, ...(home !== undefined && { home }), ...local }];
    });
    if (guests.length > 0 && !this.#isStopped) this.#ports.handle({ kind: "records-held", guests });
  }

  #feed(host: HostId, obstacles: readonly StartObstacle[]): void {
    this.#ports.handle({ kind: "readiness", host, obstacles });
  }
}

function without(names: Iterable<string>, others: ReadonlySet<string>): string[] {
  return [...names].filter((name) => !others.has(name));
}
