/** Simulates one host's libvirtd and the guest processes, which outlive it. Signals bypass libvirtd. */
import type { HostStorage } from "../storage/host-storage.ts";
import type { EventQueue } from "../time/event-queue.ts";
import type { Prng } from "../time/prng.ts";
import type { EndedBy, GuestProcess } from "./guest-process.ts";
import { type Call, type CallResult, LibvirtCalls, type Operation } from "./libvirt-calls.ts";

export type { CallResult, Operation } from "./libvirt-calls.ts";

export type HypervisorRequest = Operation | "shutdown" | "kill";

export interface HypervisorListener {
  /** Called when Berth makes a request, which may take effect much later or never. */
  requested?(request: HypervisorRequest, guest: string): void;
  executionChanged(process: GuestProcess, executing: boolean): void;
  ended(process: GuestProcess, by: EndedBy): void;
}

/** How long each libvirt call takes, in ms. */
export type HypervisorTimes = Readonly<Record<Operation, number>>;

/** Times measured on real hosts. */
export const measuredTimes: HypervisorTimes = {
  start: 400,
  suspend: 3,
  resume: 3,
  destroy: 205,
  "let-go": 12,
  save: 300,
  restore: 400,
};

/** A rare slow call takes up to this multiple of its measured time. */
const worstFactor = 4;
/** A SIGSTOP may go to a thread that is blocked in the kernel, so that the other threads keep running. */
const missedStopChance = 0.1;
export class Hypervisor {
  readonly processes = new Map<string, GuestProcess>();
  /** Guests with a managed save image on this host, and the process that was saved. */
  readonly saved = new Map<string, GuestProcess>();
  /** For a guest on a replicated device: whether QEMU could open it for writing, which a secondary refuses. */
  readonly canOpen = new Map<string, () => boolean>();
  slowness = 1;
  /** Disables random variation in timing. Failover measurements use it to fix starts at 0.4 s. */
  steady = false;
  /** The time that a guest takes to shut down, if it is fixed. */
  stopsInMs: (guest: string) => number | undefined = () => undefined;
  readonly #calls: LibvirtCalls;
  #up = true;
  #powered = true;
  #frozen = false;
  #nextPid = 1000;
  #bootedAtMs = 0;
  #slowListEndsMs = 0;
  #queue: EventQueue;
  #random: Prng;
  #storage: HostStorage;
  #times: HypervisorTimes;
  #listener: HypervisorListener;
  #shutDown = (process: GuestProcess): void => {
    // A guest that cannot write to its disk does not finish shutting down.
    if (this.isExecuting(process) && !this.#storage.isLostFor(process.guest)) this.end(process, "shutdown");
  };

  constructor(
    { queue, random, storage }: { readonly queue: EventQueue; readonly random: Prng; readonly storage: HostStorage },
    times: HypervisorTimes,
    listener: HypervisorListener,
  ) {
    this.#queue = queue;
    this.#random = random;
    this.#storage = storage;
    this.#times = times;
    this.#listener = listener;
    this.#calls = new LibvirtCalls(
      { queue, random, storage },
      {
        processes: this.processes,
        isAsleep: () => this.#frozen,
        durationMs: (operation) => this.#durationMs(operation),
        effect: (call) => this.#effect(call),
      },
    );
  }

  get libvirtdUp(): boolean {
    return this.#up && this.#powered;
  }

  /** A listing of the guests that began while libvirt was slow stays slow until it ends. */
  get isSlow(): boolean {
    return this.slowness > 1 || this.#queue.nowMs < this.#slowListEndsMs;
  }

  /** Begins a listing of the guests, and returns its duration. */
  beginList(usualMs: number): number {
    if (this.slowness > 1) this.#slowListEndsMs = this.#queue.nowMs + usualMs * this.slowness;
    return usualMs * this.slowness;
  }

  isExecuting(process: GuestProcess): boolean {
    return (
      this.#powered &&
      !this.#frozen &&
      !process.paused &&
      !process.isDying &&
      process.isFrozen !== true &&
      this.processes.get(process.guest) === process
    );
  }

  /** Makes a libvirt call. The result may never arrive, because the host may lose power or the call may hang. */
  call(operation: Operation, guest: string, isManual: boolean, onResult: (answer: CallResult) => void): void {
    if (!this.libvirtdUp) {
      this.#queue.after(1, onResult, "failed" as const);
      return;
    }
    if (!isManual) this.#listener.requested?.(operation, guest);
    this.#calls.add(operation, guest, isManual, onResult);
  }

  isBusyWith(guest: string): boolean {
    return this.#calls.has(guest);
  }

  hangsOn(guest: string): boolean {
    return this.#calls.hangs(guest);
  }

  /** Requests a clean shutdown, which takes a while. A paused guest ignores the request. */
  shutdown(guest: string): void {
    const process = this.processes.get(guest);
    if (process === undefined || process.paused) return;
    this.#listener.requested?.("shutdown", guest);
    const fixedMs = this.stopsInMs(guest) ?? (this.steady ? 1000 : undefined);
    const isIgnored = fixedMs === undefined && this.#random.chance(0.1);
    if (!isIgnored) this.#queue.after(fixedMs ?? this.#random.between(200, 4000), this.#shutDown, process);
  }

  /** Sends SIGKILL, bypassing libvirtd. */
  kill(process: GuestProcess): void {
    this.#listener.requested?.("kill", process.guest);
    this.#queue.after(
      this.#random.between(5, 20),
      (target: GuestProcess) => {
        if (!target.unkillable) this.end(target, "kill");
      },
      process,
    );
  }

  /** Sends SIGSTOP, bypassing libvirtd. */
  freeze(process: GuestProcess): void {
    this.#listener.requested?.("suspend", process.guest);
    process.missedFreeze = process.unkillable || (!this.steady && this.#random.chance(missedStopChance));
    if (!process.missedFreeze) this.#change(process, () => Object.assign(process, { isFrozen: true }));
  }

  thaw(process: GuestProcess): void {
    this.#change(process, () => Object.assign(process, { isFrozen: false }));
    this.#storage.thawed(process);
  }

  hang(operation: Operation): void {
    this.#calls.hang(operation);
  }

  unhang(operation: Operation): void {
    this.#calls.unhang(operation);
  }

  /** Stops libvirtd. Guests keep running, and pending calls fail whether or not they took effect. */
  stopLibvirtd(): void {
    if (!this.#up) return;
    this.#up = false;
    this.#calls.failAll();
  }

  startLibvirtd(): void {
    this.#up = true;
  }

  /** Ends all processes immediately. Pending calls never complete. */
  powerOff(): void {
    this.#calls.dropAll();
    this.#storage.setPowered(false);
    for (const process of [...this.processes.values()]) this.end(process, "power");
    this.#powered = false;
    this.#frozen = false;
    this.#calls.forgetHangs();
  }

  powerOn(): void {
    this.#powered = true;
    this.#up = true;
    this.#nextPid = 1000;
    this.#bootedAtMs = this.#queue.nowMs;
    this.#storage.setPowered(true);
  }

  /** Freezes or thaws every guest with its host. */
  setFrozen(frozen: boolean): void {
    if (this.#frozen === frozen) return;
    const before = [...this.processes.values()].filter((process) => this.isExecuting(process));
    this.#frozen = frozen;
    if (frozen) for (const process of before) this.#changed(process, false);
    else for (const process of this.processes.values()) if (this.isExecuting(process)) this.#changed(process, true);
    if (!frozen) this.#calls.onWake();
    this.#storage.setAsleep(frozen);
  }

  /** Creates a process that was already running before the fleet started, for adoption and duplicate tests. */
  addRunning(guest: string, startedAtMs: number): GuestProcess {
    const process = this.#create(guest, startedAtMs, false);
    if (process === undefined)
      throw new TypeError(`${guest} already runs elsewhere, and its disk can be opened only once`);
    this.setPaused(process, false);
    return process;
  }

  /** Starts a domain that no policy promises. Returns false if its disk cannot be opened. */
  restore(guest: string): boolean {
    const process = this.#create(guest, this.#queue.nowMs, false);
    if (process === undefined) return false;
    process.isRestored = true;
    this.setPaused(process, false);
    return true;
  }

  /** Creates the destination process of a migration. It locks the disk only when it is resumed. */
  receive(source: GuestProcess): GuestProcess | undefined {
    return this.processes.has(source.guest) ? undefined : this.#create(source.guest, source.startedAtMs, false, source);
  }

  #durationMs(operation: Operation): number {
    const typical = this.#times[operation];
    if (this.steady) return typical * this.slowness;
    return this.#random.longTail(typical, typical * worstFactor) * this.slowness;
  }

  #effect(call: Call): CallResult {
    const process = this.processes.get(call.guest);
    if (call.operation === "start" || call.operation === "restore") {
      if (process !== undefined || this.canOpen.get(call.guest)?.() === false) return "failed";
      // A plain start discards the managed save image.
      if (call.operation === "start") this.saved.delete(call.guest);
      const created = this.#create(call.guest, this.#queue.nowMs, call.isManual);
      if (created === undefined) return this.#storage.isLostFor(call.guest) ? "failed" : "held";
      if (call.isManual) this.setPaused(created, false);
      return "done";
    }
    if (process === undefined) return "failed";
    if (call.operation === "destroy") {
      if (process.unkillable) return "failed";
      this.end(process, "destroy");
      return process.isDying ? "failed" : "done";
    }
    if (process.unkillable || process.isDying || (process.isMoving && call.operation !== "suspend")) return "failed";
    if (call.operation === "save") return this.#save(process);
    if (call.operation === "let-go") return process.paused && this.#storage.letGo(process) ? "done" : "failed";
    if (call.operation === "resume" && !this.#storage.reopen(process)) {
      process.refusedSinceMs ??= this.#queue.nowMs;
      return "failed";
    }
    if (call.operation === "resume") process.refusedSinceMs = undefined;
    // A call that was queued for an earlier process does not make an operator's copy one that Berth runs.
    const isForEarlier = (call.process ?? process) !== process;
    process.isManual = call.isManual || (process.isManual && isForEarlier);
    if (call.operation === "resume") process.pausedManually = false;
    else process.pausedManually ||= call.isManual && !process.paused;
    process.resumedAtWake = call.overslept;
    this.setPaused(process, call.operation === "suspend");
    return "done";
  }

  /** A managed save fails without storage, because pending I/O cannot drain. */
  #save(process: GuestProcess): CallResult {
    if (this.#storage.isLostFor(process.guest)) return "failed";
    this.saved.set(process.guest, process);
    this.end(process, "save");
    return "done";
  }

  /** Creates a process. Returns undefined if the disk, which QEMU opens first, is unavailable. */
  #create(guest: string, startedAtMs: number, isManual: boolean, source?: GuestProcess): GuestProcess | undefined {
    const pid = this.#nextPid++;
    const startTicks = Math.floor((this.#queue.nowMs - this.#bootedAtMs) / 10);
    const created: GuestProcess = {
      guest,
      pid,
      startTicks,
      startedAtMs,
      paused: true,
      unkillable: false,
      isManual,
      resumedAtWake: false,
      startedManually: isManual,
      isDying: false,
      pausedManually: this.saved.get(guest)?.pausedManually === true,
      restoredFrom: source ?? this.saved.get(guest),
      isMoving: source !== undefined,
      executions: 0,
    };
    if (!this.#storage.open(created)) return undefined;
    this.saved.delete(guest);
    this.processes.set(guest, created);
    return created;
  }

  setPaused(process: GuestProcess, paused: boolean): void {
    if (process.paused !== paused) this.#change(process, () => Object.assign(process, { paused }));
  }

  #change(process: GuestProcess, apply: () => void): void {
    const before = this.isExecuting(process);
    apply();
    const after = this.isExecuting(process);
    if (before !== after) this.#changed(process, after);
  }

  #changed(process: GuestProcess, executing: boolean): void {
    if (executing) process.executions += 1;
    else this.#storage.halted(process);
    this.#listener.executionChanged(process, executing);
    if (executing) this.#storage.began(process);
  }

  end(process: GuestProcess, by: EndedBy): void {
    if (this.processes.get(process.guest) !== process) return;
    const executing = this.isExecuting(process);
    if (executing) this.#storage.halted(process);
    const isBlocked = by !== "power" && this.#storage.isBlockedInKernel(process);
    if (isBlocked && process.isDying) return;
    if (isBlocked) {
      process.isDying = true;
      this.#storage.killed(process);
      this.#storage.whenDrained(process, () => this.end(process, by));
    } else {
      this.processes.delete(process.guest);
      this.#storage.ended(process);
    }
    if (executing) this.#listener.executionChanged(process, false);
    if (!isBlocked) this.#listener.ended(process, by);
  }
}
