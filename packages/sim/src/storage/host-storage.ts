import type { LateWrites } from "@berth/claims";
import type { GuestProcess } from "../host/guest-process.ts";
import type { EventQueue } from "../time/event-queue.ts";
import type { Prng } from "../time/prng.ts";
import type { Connection, GuestDisk, StorageContact } from "./guest-disk.ts";

/**
 * What one host has open on shared storage, and what it has under way there.
 *
 * A guest that executes writes every 100 ms, and a write takes 1 to 50 ms, or until the storage is back. Writes that come when they
 * should are not simulated one by one: what matters is the first of a run, and those that something held up. So a write is looked at
 * when a guest begins to execute, when it stops, and when the storage is there again.
 */
export interface StorageListener {
  /** A write of this process is on the disk. `waking`: its host had slept, and sent it before anything on it could look. */
  landed(process: GuestProcess, waking: boolean): void;
}

const writeMaxMs = 50;
/** A quarter of the guests that stop have a write under way: one begins every 100 ms. */
const underWayFromMs = -3 * writeMaxMs;

/** One host's side of the storage. */
export class HostStorage implements StorageContact {
  /** True time at which the storage and this host lost each other; undefined while there is contact. */
  lostMs: number | undefined;
  /** Nothing varies; for measurements. */
  steady = false;
  readonly #queue: EventQueue;
  readonly #random: Prng;
  readonly #diskOf: (guest: string) => GuestDisk;
  readonly #listener: StorageListener;
  readonly #connections = new Map<GuestProcess, Connection>();
  /** What the kernel still has to send for processes that are gone. */
  #orphans: Connection[] = [];
  /** Closed while there was no contact: the storage hears of it later. */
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

  /** QEMU opens the guest's disk for a new process. False when the storage is away or another one has it. */
  open(process: GuestProcess): boolean {
    const disk = this.#diskOf(process.guest);
    const connection: Connection = {
      ...{ process, disk, contact: this, open: false, executes: false, waits: false, revoked: false, drained: [] },
      severed: false,
    };
    if (this.lostMs !== undefined || !(process.isMoving || disk.take(connection, this.#queue.nowMs))) return false;
    this.#connections.set(process, connection);
    return true;
  }

  /** Before a resume: a copy that let go takes its disk again. False when it cannot. */
  reopen(process: GuestProcess): boolean {
    const connection = this.#connections.get(process);
    if (connection === undefined || connection.open) return true;
    return this.lostMs === undefined && connection.disk.take(connection, this.#queue.nowMs);
  }

  /** The guest executes: it repeats what was cut off, and writes. */
  began(process: GuestProcess): void {
    const connection = this.#connections.get(process);
    if (connection === undefined) return;
    connection.executes = true;
    if (this.lostMs === undefined) this.#land(connection, false);
    else connection.waits = true;
  }

  /** The guest executes no more. What it wrote last may still be under way. */
  halted(process: GuestProcess): void {
    const connection = this.#connections.get(process);
    if (connection === undefined) return;
    connection.executes = false;
    connection.waits ||= this.#cuts > 0;
  }

  /** Calls back when nothing of the process is under way any more: QEMU answers a `stop` only then. */
  whenDrained(process: GuestProcess, done: () => void): void {
    const connection = this.#connections.get(process);
    if (connection?.waits === true) {
      connection.drained.push(done);
      return;
    }
    const underWayMs = this.steady ? 0 : this.#random.between(underWayFromMs, writeMaxMs);
    if (underWayMs > 0) this.#queue.after(underWayMs, done, undefined);
    else done();
  }

  /** A suspended copy gives its disk up and stays in memory. False while it has requests under way. */
  letGo(process: GuestProcess): boolean {
    const connection = this.#connections.get(process);
    if (connection === undefined) return true;
    if (connection.waits) return false;
    connection.open = false;
    this.#close(connection);
    return true;
  }

  /** Calls back when a release of the disk returns: a kernel waits for its server, also for an idle guest. */
  whenUnlocked(process: GuestProcess, done: () => void): void {
    const connection = this.#connections.get(process);
    if (connection?.disk.client === "kernel" && this.#cuts > 0) connection.drained.push(done);
    else done();
  }

  /** Whether another host would be refused the disk because of this process. */
  holdsLock(process: GuestProcess): boolean {
    const connection = this.#connections.get(process);
    return connection?.open === true && connection.disk.kind === "locks";
  }

  /** A process that continues repeats what it still has, paused or not. */
  thawed(process: GuestProcess): void {
    const connection = this.#connections.get(process);
    if (connection?.waits !== true || this.lostMs !== undefined) return;
    this.#land(connection, false);
    this.#free(connection, 1, writeMaxMs);
  }

  /** The process is killed while the kernel has requests of it. */
  killed(process: GuestProcess): void {
    const connection = this.#connections.get(process);
    if (connection !== undefined) connection.isUnchecked = connection.disk.clientEnforcesLock;
  }

  /**
   * Destroys the guest's connections, also those that killed processes have left. A kernel's own cannot be destroyed. A client of Ceph does not
   * fail its requests then, but keeps them for its next connection.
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

  /** The storage is told to take nothing more for this guest's disk from this host, whatever is under way and under which name. */
  fence(guest: string): void {
    const disk = this.#diskOf(guest);
    for (const connection of [...this.#orphans, ...this.#connections.values()])
      if (connection.disk === disk) connection.revoked = true;
  }

  /** Whether the guest's disk is reached through this host's kernel. */
  isKernels(guest: string): boolean {
    return this.#diskOf(guest).client === "kernel";
  }

  lateWrites(guest: string, hasFence: boolean): LateWrites {
    const { client, kind } = this.#diskOf(guest);
    if (client === "process") return "none";
    return kind === "locks" ? "locked" : hasFence ? "fenced" : "possible";
  }

  /** Whether the process has requests in the kernel without which it cannot end: a thread of it is left, whatever kills it. */
  clings(process: GuestProcess): boolean {
    const connection = this.#connections.get(process);
    return connection?.waits === true && connection.disk.client === "kernel";
  }

  /** The process is gone. What it had handed to the kernel is not. */
  ended(process: GuestProcess): void {
    const connection = this.#connections.get(process);
    if (connection === undefined) return;
    this.#connections.delete(process);
    connection.open = false;
    if (connection.waits && !connection.severed && !this.#off) this.#orphans.push(connection);
    this.#close(connection);
    for (const done of connection.drained.splice(0)) this.#queue.after(1, done, undefined);
  }

  /** The network to the storage is cut, once more or once less. */
  cut(by: 1 | -1): void {
    this.#cuts += by;
    this.#look(false);
  }

  /** Everything that was under way goes with the power. */
  setPowered(powered: boolean): void {
    this.#off = !powered;
    this.#asleep = false;
    if (!powered) this.#orphans = [];
    this.#look(false);
  }

  setAsleep(asleep: boolean): void {
    this.#asleep = asleep;
    this.#look(!asleep);
  }

  #look(waking: boolean): void {
    const there = this.#cuts === 0 && !this.#off && !this.#asleep;
    if (!there) this.lostMs ??= this.#queue.nowMs;
    else if (this.lostMs !== undefined) this.#regained(waking);
  }

  /** The storage is back: what waited for it arrives, also what no guest waits for any more. */
  #regained(waking: boolean): void {
    this.lostMs = undefined;
    const orphans = this.#orphans;
    this.#orphans = [];
    for (const connection of orphans) this.#land(connection, waking);
    for (const connection of this.#connections.values()) {
      if (connection.severed && connection.process.isFrozen === true) continue;
      if (connection.waits || connection.executes) this.#land(connection, waking);
      this.#free(connection, 1, writeMaxMs);
    }
    for (const connection of this.#closing.splice(0)) connection.disk.close(connection);
  }

  #close(connection: Connection): void {
    if (this.lostMs === undefined) connection.disk.close(connection);
    else this.#closing.push(connection);
  }

  #land({ process, revoked, isUnchecked }: Connection, waking: boolean): void {
    if (!revoked || isUnchecked === true) this.#listener.landed(process, waking);
  }

  #free(connection: Connection, leastMs: number, mostMs: number): void {
    connection.waits = false;
    connection.severed = false;
    for (const done of connection.drained.splice(0))
      this.#queue.after(this.#random.between(leastMs, mostMs), done, undefined);
  }
}
