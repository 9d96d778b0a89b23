import type { LateWrites } from "@berth/claims";
import type { GuestProcess } from "../host/guest-process.ts";
import type { EventQueue } from "../time/event-queue.ts";
import type { Prng } from "../time/prng.ts";
import type { Connection, GuestDisk, StorageContact } from "./guest-disk.ts";

/**
 * Simulates one host's open disks and requests in flight on shared storage.
 *
 * An executing guest writes every 100 ms, and a write takes 1 to 50 ms, or until the storage is back. Only the first
 * write of a run and delayed writes matter, so the others are not simulated individually. Writes are checked when a
 * guest begins to execute, when it stops, and when the storage becomes reachable again.
 */
export interface StorageListener {
  /** `waking` means that the host has just woken, and sent the write before any process could intervene. */
  landed(process: GuestProcess, waking: boolean): void;
}

const writeMaxMs = 50;
/** Chosen so that a quarter of the guests that stop have a write in flight. A write begins every 100 ms. */
const inFlightMinMs = -3 * writeMaxMs;

export class HostStorage implements StorageContact {
  /** True time at which this host lost contact with the storage, or undefined while there is contact. */
  lostMs: number | undefined;
  /** The number of faults that fail this host's probes but leave its guests' I/O alone. */
  probeCuts = 0;
  /** The number of faults that keep the dead-man from adding its block. */
  blockFaults = 0;
  steady = false;
  /** The contact of the kernel's clients, which the dead-man's block also cuts. */
  readonly #blockable: { lostMs: number | undefined } = { lostMs: undefined };
  #isBlocked = false;
  readonly #queue: EventQueue;
  readonly #random: Prng;
  readonly #diskOf: (guest: string) => GuestDisk;
  readonly #listener: StorageListener;
  readonly #connections = new Map<GuestProcess, Connection>();
  /** Connections of ended processes for which the kernel still has writes to send. */
  #orphans: Connection[] = [];
  /** Connections that were closed without contact. The storage learns of them when contact returns. */
  readonly #closing: Connection[] = [];
  #cuts = 0;
  #off = false;
  #asleep = false;

  constructor(queue: EventQueue, random: Prng, diskOf: (guest: string) => GuestDisk, listener: StorageListener) {
    this.#queue = queue;
    this.#random = random;
    this.#diskOf = diskOf;
    this.#listener = listener;
  }

  /** Opens the guest's disk for a new process. Returns false if the storage is unreachable or the disk is locked. */
  open(process: GuestProcess): boolean {
    const disk = this.#diskOf(process.guest);
    const connection: Connection = {
      process,
      disk,
      contact: this.#contactOf(disk),
      open: false,
      executes: false,
      waits: false,
      revoked: false,
      drained: [],
      severed: false,
    };
    if (isLost(connection) || !(process.isMoving || disk.take(connection, this.#queue.nowMs))) return false;
    this.#connections.set(process, connection);
    return true;
  }

  /** Reacquires a released disk before a resume. Returns false if that fails. */
  reopen(process: GuestProcess): boolean {
    const connection = this.#connections.get(process);
    if (connection === undefined || connection.open) return true;
    return !isLost(connection) && connection.disk.take(connection, this.#queue.nowMs);
  }

  /** Called when the guest begins to execute, which retries interrupted requests and writes. */
  began(process: GuestProcess): void {
    const connection = this.#connections.get(process);
    if (connection === undefined) return;
    connection.executes = true;
    if (!isLost(connection)) this.#land(connection, false);
    else connection.waits = true;
  }

  /** Called when the guest stops executing. Its last write may still be in flight. */
  halted(process: GuestProcess): void {
    const connection = this.#connections.get(process);
    if (connection === undefined) return;
    connection.executes = false;
    connection.waits ||= this.#isCut(connection);
  }

  /** Calls `done` when the process has no request in flight. QEMU responds to a `stop` only then. */
  whenDrained(process: GuestProcess, done: () => void): void {
    const connection = this.#connections.get(process);
    if (connection?.waits === true) {
      connection.drained.push(done);
      return;
    }
    const inFlightMs = this.steady ? 0 : this.#random.between(inFlightMinMs, writeMaxMs);
    if (inFlightMs > 0) this.#queue.after(inFlightMs, done, undefined);
    else done();
  }

  /** Releases the disk of a suspended copy, which stays in memory. Returns false while it has requests in flight. */
  letGo(process: GuestProcess): boolean {
    const connection = this.#connections.get(process);
    if (connection === undefined) return true;
    if (connection.waits) return false;
    connection.open = false;
    this.#close(connection);
    return true;
  }

  /** A kernel client waits for its server even if the guest is idle. */
  whenUnlocked(process: GuestProcess, done: () => void): void {
    const connection = this.#connections.get(process);
    if (connection?.disk.client === "kernel" && this.#isCut(connection)) connection.drained.push(done);
    else done();
  }

  /** Whether another host would be refused the disk because of this process. */
  holdsLock(process: GuestProcess): boolean {
    const connection = this.#connections.get(process);
    return connection?.open === true && connection.disk.kind === "locks";
  }

  /** Called when a frozen process continues. It retries its pending requests even if the guest is paused. */
  thawed(process: GuestProcess): void {
    const connection = this.#connections.get(process);
    if (connection?.waits !== true || isLost(connection)) return;
    this.#land(connection, false);
    this.#free(connection, 1, writeMaxMs);
  }

  /** Called when the process is killed while the kernel still has its requests. */
  killed(process: GuestProcess): void {
    const connection = this.#connections.get(process);
    if (connection !== undefined) connection.isUnchecked = connection.disk.clientEnforcesLock;
  }

  /**
   * Destroys the guest's storage connections, including those left by killed processes. A kernel client's connections
   * cannot be destroyed. A Ceph client does not fail its pending requests, but keeps them for its next connection.
   */
  sever(guest: string): void {
    const own = (connection: Connection): boolean =>
      connection.process.guest === guest && connection.disk.client === "process";
    this.#orphans = this.#orphans.filter((connection) => !own(connection));
    for (const connection of this.#connections.values()) {
      if (!own(connection)) continue;
      if (connection.disk.kind === "fences the old client") connection.severed = connection.waits;
      else this.#free(connection, 3, 26);
    }
  }

  /** Like {@link sever}, for what crashed processes have left behind. */
  severCrashed(): void {
    if (this.#orphans.length > 0)
      this.#orphans = this.#orphans.filter(({ process, disk }) => !process.hasCrashed || disk.client !== "process");
  }

  /**
   * The storage rejects this host's requests to the disk, even those in flight or under another guest name.
   * @param expiresLocks whether it also rejects those to every other disk with locks, as an NFS server does
   */
  fence(guest: string, expiresLocks = false): void {
    const disk = this.#diskOf(guest);
    for (const connection of [...this.#orphans, ...this.#connections.values()])
      if (connection.disk === disk || (expiresLocks && connection.disk.kind === "locks")) connection.revoked = true;
  }

  isRevoked(process: GuestProcess): boolean {
    return this.#connections.get(process)?.revoked === true;
  }

  usesKernelClient(guest: string): boolean {
    return this.#diskOf(guest).client === "kernel";
  }

  isBlockable(guest: string): boolean {
    return this.#diskOf(guest).isBlockable;
  }

  /** Whether the guest's disk is unreachable, because of a fault or of the dead-man's block. */
  isLostFor(guest: string): boolean {
    return this.#contactOf(this.#diskOf(guest)).lostMs !== undefined;
  }

  get isBlocked(): boolean {
    return this.#isBlocked;
  }

  setBlocked(isBlocked: boolean): void {
    this.#isBlocked = isBlocked;
    this.#updateContact(false);
  }

  lateWrites(guest: string, hasFence: boolean): LateWrites {
    const { client, kind } = this.#diskOf(guest);
    if (client === "process") return "none";
    return kind === "locks" ? "locked" : hasFence ? "fenced" : "possible";
  }

  /** Whether the process is blocked on requests in the kernel, so that one of its threads survives any kill. */
  isBlockedInKernel(process: GuestProcess): boolean {
    const connection = this.#connections.get(process);
    return connection?.waits === true && connection.disk.client === "kernel";
  }

  /** Called when the process has ended. Writes that it handed to the kernel may still be sent. */
  ended(process: GuestProcess): void {
    const connection = this.#connections.get(process);
    if (connection === undefined) return;
    this.#connections.delete(process);
    connection.open = false;
    if (connection.waits && !connection.severed && !this.#off) this.#orphans.push(connection);
    this.#close(connection);
    for (const done of connection.drained.splice(0)) this.#queue.after(1, done, undefined);
  }

  /** Adds (1) or removes (-1) a fault that cuts this host off from the storage. */
  cut(by: 1 | -1): void {
    this.#cuts += by;
    this.#updateContact(false);
  }

  /** Powers the host on or off. A power loss discards all requests in flight. */
  setPowered(powered: boolean): void {
    this.#off = !powered;
    this.#asleep = false;
    if (!powered) this.#orphans = [];
    this.#isBlocked &&= powered;
    this.#updateContact(false);
  }

  setAsleep(asleep: boolean): void {
    this.#asleep = asleep;
    this.#updateContact(!asleep);
  }

  #updateContact(waking: boolean): void {
    const isReachable = this.#cuts === 0 && !this.#off && !this.#asleep;
    const regained = new Set<StorageContact>();
    const update = (contact: { lostMs: number | undefined }, isUp: boolean): void => {
      if (isUp && contact.lostMs !== undefined) regained.add(contact);
      contact.lostMs = isUp ? undefined : (contact.lostMs ?? this.#queue.nowMs);
    };
    update(this, isReachable);
    update(this.#blockable, isReachable && !this.#isBlocked);
    if (regained.size > 0) this.#regained(({ contact }) => regained.has(contact), waking);
  }

  #contactOf(disk: GuestDisk): StorageContact {
    return disk.isBlockable ? this.#blockable : this;
  }

  #isCut({ disk }: Connection): boolean {
    return this.#cuts > 0 || (this.#isBlocked && disk.isBlockable);
  }

  /** Called when contact returns. All pending writes land, including those of ended processes. */
  #regained(isBack: (connection: Connection) => boolean, waking: boolean): void {
    const orphans = this.#orphans.filter(isBack);
    this.#orphans = this.#orphans.filter((connection) => !isBack(connection));
    for (const connection of orphans) this.#land(connection, waking);
    for (const connection of this.#connections.values()) {
      if (!isBack(connection) || (connection.severed && connection.process.isFrozen === true)) continue;
      if (connection.waits || connection.executes) this.#land(connection, waking);
      this.#free(connection, 1, writeMaxMs);
    }
    for (const connection of this.#closing.splice(0)) this.#close(connection);
  }

  #close(connection: Connection): void {
    if (!isLost(connection)) connection.disk.close(connection);
    else this.#closing.push(connection);
  }

  #land({ process, revoked, isUnchecked }: Connection, waking: boolean): void {
    if (!revoked || isUnchecked === true) this.#listener.landed(process, waking);
  }

  #free(connection: Connection, minMs: number, maxMs: number): void {
    connection.waits = false;
    connection.severed = false;
    for (const done of connection.drained.splice(0))
      this.#queue.after(this.#random.between(minMs, maxMs), done, undefined);
  }
}

function isLost({ contact }: Connection): boolean {
  return contact.lostMs !== undefined;
}
