/**
 * Acquires a guest's disks before its process starts on this host, and releases them after it has exited. Release is
 * level-triggered by each hypervisor poll, so it does not matter how the guest left or whether the agent was running at
 * the time.
 */
import type { GuestId, HostId, HostSummary, Mode } from "@berth/claims";
import type { BasePorts } from "../ports.ts";
import type { Acquire } from "../start/start-check.ts";
import { all, run, type Task, TaskQueues, type Timers, within } from "../task.ts";

/** For a `migration`, the source host is still writing and must not be disturbed. */
export type DiskPurpose = "start" | "migration";

export interface DiskRequest {
  readonly guest: GuestId;
  readonly purpose: DiskPurpose;
  /** Whether this start or migration has acquired no disk yet. */
  readonly isFirst: boolean;
  /** Hosts that lost the guest without stopping it. */
  readonly formerOwners: readonly HostId[];
  /** Whether a back end may affect another host at this moment. */
  isClaimed(): boolean;
}

export interface DiskBackends<Disk> {
  /** The guests that have disks to release. This list outlives the agent, but not a reboot. */
  readonly guests: readonly GuestId[];
  has(guest: GuestId): boolean;
  /** A definition's disks that a back end may have to acquire. */
  disksOf(xml: string): readonly Disk[];
  /** First adds the guest to `guests`. Awaits every disk even after a failure, as a release must not overlap. */
  acquire(disks: readonly Disk[], request: DiskRequest): Task;
  /** Adds a running guest to `guests`, because its disks may have been activated manually. */
  adopt(guest: GuestId): void;
  /** Returns whether all disks are released and the guest is no longer listed. Never fails. */
  release(guest: GuestId): Task<boolean>;
}

export interface DiskKeeperPorts<Disk> extends Timers, Pick<BasePorts, "guest"> {
  readonly backends: DiskBackends<Disk>;
  standing(): Pick<HostSummary, "leaseRemainingMs">;
  modeOf(guest: GuestId): Mode | undefined;
  isPromised(guest: GuestId): boolean;
  /** Fails if this host is fenced from the guest's storage. */
  admit(guest: GuestId): Task;
}

/** One start or incoming migration. */
interface Use {
  readonly guest: GuestId;
  readonly purpose: DiskPurpose;
  readonly epoch: number | undefined;
  readonly acquired: Set<string>;
  isOver: boolean;
}

/** How long a poll, and so every guest, waits for a disk release before the stopped guest's claim is given up. */
const releaseWaitMs = 1_000;
const releaseRetryMs = 10_000;

export class DiskKeeper<Disk extends { readonly place: string }> {
  readonly #ports: DiskKeeperPorts<Disk>;
  /** Serializes the calls per guest, and thus per disk, because only one guest may write to a disk. */
  readonly #queues = new TaskQueues<GuestId>();
  readonly #uses = new Set<Use>();
  /** Per guest: only a poll that began after this time may trigger a release. */
  readonly #releaseAfterMs = new Map<GuestId, number>();

  constructor(ports: DiskKeeperPorts<Disk>) {
    this.#ports = ports;
  }

  /** Whether the guest's disks are acquired, or about to be acquired or released. */
  holds(guest: GuestId): boolean {
    return this.#isBusy(guest) || this.#ports.backends.has(guest);
  }

  /** Whether a start or an incoming migration is in progress, which may not have opened its disks yet. */
  isPreparing(guest: GuestId): boolean {
    return [...this.#uses].some((use) => use.guest === guest);
  }

  /** Runs `work` unless the guest's disks are held. Acquisitions wait until `work` has finished. */
  *whileIdle(guest: GuestId, work: Task): Task {
    if (!this.holds(guest)) yield* this.#queues.inTurn(guest, work);
  }

  /** Runs `work` unless a start, a migration or a release is in progress. Acquisitions wait until it has finished. */
  *whileSettled(guest: GuestId, work: Task): Task {
    const isArriving = this.#ports.guest(guest)?.arrival !== undefined;
    if (!this.#isBusy(guest) && !isArriving) yield* this.#queues.inTurn(guest, work);
  }

  /**
   * None of the guest's disks is released during `work`. By its end, the guest must have started or failed. `acquire`
   * skips the disks that it has acquired already.
   */
  *use<Result>(guest: GuestId, purpose: DiskPurpose, work: (acquire: Acquire) => Task<Result>): Task<Result> {
    const epoch = this.#ports.guest(guest)?.claim?.epoch;
    const use: Use = { guest, purpose, epoch, acquired: new Set(), isOver: false };
    this.#uses.add(use);
    try {
      yield* this.#ports.admit(guest);
      return yield* work((xml) => this.#acquire(use, xml));
    } finally {
      use.isOver = true;
      this.#uses.delete(use);
      if (this.holds(guest)) this.#releaseAfterMs.set(guest, this.#ports.nowMs());
    }
  }

  /**
   * Releases the disks of guests that are no longer active. Must end before the protocol sees the poll. Never fails.
   * @param active the guests of which the poll found a process
   * @param beganMs when the poll began
   */
  *onPolled(active: ReadonlySet<GuestId>, beganMs: number): Task {
    const { backends } = this.#ports;
    for (const guest of active) if (this.#ports.guest(guest)?.owned === true) backends.adopt(guest);
    const awaited: Task[] = [];
    for (const guest of backends.guests) {
      const view = this.#ports.guest(guest);
      const isInUse = active.has(guest) || this.#isBusy(guest) || view?.arrival !== undefined;
      if (isInUse || beganMs <= (this.#releaseAfterMs.get(guest) ?? -Infinity)) continue;
      const release = this.#queues.inTurn(guest, this.#release(guest));
      if (view?.phase === "stopping") awaited.push(release);
      else run(release);
    }
    if (awaited.length > 0) yield* within(this.#ports, releaseWaitMs, all(awaited));
  }

  *#acquire(use: Use, xml: string): Task {
    const disks = this.#isManaged(use.guest) ? this.#ports.backends.disksOf(xml) : [];
    const fresh = disks.filter(({ place }) => !use.acquired.has(place));
    if (fresh.length > 0) yield* this.#queues.inTurn(use.guest, this.#acquireInTurn(use, fresh));
  }

  /** Whether to acquire the guest's disks. A guest that leaves policy during a start or migration keeps its claim. */
  #isManaged(guest: GuestId): boolean {
    const view = this.#ports.guest(guest);
    return this.#ports.isPromised(guest) || view?.owned === true || view?.arrival !== undefined;
  }

  *#acquireInTurn(use: Use, disks: readonly Disk[]): Task {
    const { guest, purpose, acquired } = use;
    if (use.isOver) return;
    const formerOwners = purpose === "start" ? (this.#ports.guest(guest)?.formerOwners ?? []) : [];
    const isClaimed = () => this.#isClaimed(use);
    yield* this.#ports.backends.acquire(disks, {
      guest,
      purpose,
      formerOwners,
      isFirst: acquired.size === 0,
      isClaimed,
    });
    for (const { place } of disks) acquired.add(place);
  }

  *#release(guest: GuestId): Task {
    if (yield* this.#ports.backends.release(guest)) this.#releaseAfterMs.delete(guest);
    else this.#releaseAfterMs.set(guest, this.#ports.nowMs() + releaseRetryMs);
  }

  #isClaimed({ guest, purpose, epoch, isOver }: Use): boolean {
    const view = this.#ports.guest(guest);
    if (isOver || purpose !== "start" || view?.owned !== true || view.claim?.epoch !== epoch) return false;
    return this.#ports.modeOf(guest) === "quorum" && this.#ports.standing().leaseRemainingMs > 0;
  }

  #isBusy(guest: GuestId): boolean {
    return this.#queues.has(guest) || this.isPreparing(guest);
  }
}
