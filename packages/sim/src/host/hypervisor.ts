/** One host's libvirtd and the guest processes that outlive it. SIGKILL goes past libvirtd. */
import type { HostStorage } from "../storage/host-storage.ts";
import type { EventQueue } from "../time/event-queue.ts";
import type { Prng } from "../time/prng.ts";
import type { EndedBy, GuestProcess } from "./guest-process.ts";
import { type Answer, type Call, LibvirtCalls, type Operation } from "./libvirt-calls.ts";

export type { Answer, Operation } from "./libvirt-calls.ts";

/** What Berth can ask for: a libvirt call, a shutdown, or a signal. */
export type Order = Operation | "shutdown" | "kill";

/** The world's ear on a hypervisor: the checker and the log. */
export interface HypervisorListener {
  /** Berth has asked for this; it may take effect much later, or never. */
  ordered?(order: Order, guest: string): void;
  /** A copy began to execute, or stopped executing. */
  executionChanged(process: GuestProcess, executing: boolean): void;
  /** A process ended; `by` says who did it. */
  ended(process: GuestProcess, by: EndedBy): void;
}

/** How long each libvirt call takes, in ms. */
export type HypervisorTimes = Readonly<Record<Operation, number>>;

/** Times measured on real hosts. */
export const measuredTimes: HypervisorTimes = {
  ...{ start: 400, suspend: 3, resume: 3, destroy: 205 },
  ...{ "let-go": 12, save: 300, restore: 400 },
};

/** Each call at its measured time, give or take half, with a rare slow one. */
const worstFactor = 4;
/** How often a SIGSTOP goes to a thread that waits in the kernel, so that the others run on. */
const missedStopChance = 0.1;
/** libvirtd and the guest processes of one machine. */
export class Hypervisor {
  readonly processes = new Map<string, GuestProcess>();
  /** Guests whose memory is in a file here (managed save), and the process that had it. */
  readonly saved = new Map<string, GuestProcess>();
  /** Multiplies the time of every call. @default 1 */
  slowness = 1;
  /** Whether starts vary; measurements of failover fix them at 0.4 s. */
  steady = false;
  readonly #calls: LibvirtCalls;
  #up = true;
  #powered = true;
  #frozen = false;
  #nextPid = 1000;
  #bootedAtMs = 0;
  #queue: EventQueue;
  #random: Prng;
  #storage: HostStorage;
  #times: HypervisorTimes;
  #listener: HypervisorListener;
  #shutDown = (process: GuestProcess): void => {
    // An operating system that cannot write does not come to its end.
    if (this.isExecuting(process) && this.#storage.lostMs === undefined) this.end(process, "shutdown");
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

  /** Asks libvirtd. The answer may never come: the host may lose power, or the call may hang. */
  call(operation: Operation, guest: string, byHand: boolean, answered: (answer: Answer) => void): void {
    if (!this.libvirtdUp) {
      this.#queue.after(1, answered, "failed" as const);
      return;
    }
    if (!byHand) this.#listener.ordered?.(operation, guest);
    this.#calls.add(operation, guest, byHand, answered);
  }

  isBusyWith(guest: string): boolean {
    return this.#calls.has(guest);
  }

  /** Asks the guest's operating system to stop; it takes its time, and a paused guest does not hear. */
  shutdown(guest: string): void {
    const process = this.processes.get(guest);
    if (process === undefined || process.paused) return;
    this.#listener.ordered?.("shutdown", guest);
    const deaf = !this.steady && this.#random.chance(0.1);
    if (!deaf) this.#queue.after(this.steady ? 1000 : this.#random.between(200, 4000), this.#shutDown, process);
  }

  /** SIGKILL, not through libvirtd. */
  kill(process: GuestProcess): void {
    this.#listener.ordered?.("kill", process.guest);
    this.#queue.after(
      this.#random.between(5, 20),
      (target: GuestProcess) => {
        if (!target.unkillable) this.end(target, "kill");
      },
      process,
    );
  }

  /** SIGSTOP, not through libvirtd. */
  freeze(process: GuestProcess): void {
    this.#listener.ordered?.("suspend", process.guest);
    process.missedFreeze = process.unkillable || (!this.steady && this.#random.chance(missedStopChance));
    if (!process.missedFreeze) this.#change(process, () => Object.assign(process, { isFrozen: true }));
  }

  thaw(process: GuestProcess): void {
    this.#change(process, () => Object.assign(process, { isFrozen: false }));
    this.#storage.thawed(process);
  }

  /** From now on calls of this kind begin but do not end, until {@link unhang}. */
  hang(operation: Operation): void {
    this.#calls.hang(operation);
  }

  unhang(operation: Operation): void {
    this.#calls.unhang(operation);
  }

  /** libvirtd stops. Guests live on; calls fail, with or without their effect. */
  stopLibvirtd(): void {
    if (!this.#up) return;
    this.#up = false;
    this.#calls.failAll();
  }

  startLibvirtd(): void {
    this.#up = true;
  }

  /** Everything on the host ends at once; no call gets an answer. */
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
    this.#storage.setAsleep(frozen);
  }

  /** Puts a process there that was running before the fleet was (adoption, duplicates). */
  plant(guest: string, startedAtMs: number): GuestProcess {
    const process = this.#create(guest, startedAtMs, false);
    if (process === undefined) throw new TypeError(`${guest} runs elsewhere, on a disk that only one can open`);
    this.setPaused(process, false);
    return process;
  }

  /** A process that waits for the memory of another. It takes the disk only when it is resumed. */
  receive(source: GuestProcess): GuestProcess | undefined {
    return this.processes.has(source.guest) ? undefined : this.#create(source.guest, source.startedAtMs, false, source);
  }

  #durationMs(operation: Operation): number {
    const typical = this.#times[operation];
    if (this.steady) return typical * this.slowness;
    return this.#random.longTail(typical, typical * worstFactor) * this.slowness;
  }

  #effect(call: Call): Answer {
    const process = this.processes.get(call.guest);
    if (call.operation === "start" || call.operation === "restore") {
      if (process !== undefined) return "failed";
      // A plain start drops saved memory.
      if (call.operation === "start") this.saved.delete(call.guest);
      const made = this.#create(call.guest, this.#queue.nowMs, call.byHand);
      if (made === undefined) return this.#storage.lostMs === undefined ? "held" : "failed";
      if (call.byHand) this.setPaused(made, false);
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
    process.byHand = call.byHand;
    if (call.operation === "resume") process.pausedByHand = false;
    else process.pausedByHand ||= call.byHand && !process.paused;
    process.resumedAtWake = call.overslept;
    this.setPaused(process, call.operation === "suspend");
    return "done";
  }

  /** QEMU writes its memory to a file when nothing is under way any more, and ends. */
  #save(process: GuestProcess): Answer {
    if (this.#storage.lostMs !== undefined) return "failed";
    this.saved.set(process.guest, process);
    this.end(process, "save");
    return "done";
  }

  /** QEMU opens the disk before anything else; undefined when it cannot have it. */
  #create(guest: string, startedAtMs: number, byHand: boolean, source?: GuestProcess): GuestProcess | undefined {
    const pid = this.#nextPid++;
    const startTicks = Math.floor((this.#queue.nowMs - this.#bootedAtMs) / 10);
    const made: GuestProcess = {
      guest,
      pid,
      startTicks,
      startedAtMs,
      paused: true,
      unkillable: false,
      byHand,
      resumedAtWake: false,
      handMade: byHand,
      isDying: false,
      pausedByHand: this.saved.get(guest)?.pausedByHand === true,
      restoredFrom: source ?? this.saved.get(guest),
      isMoving: source !== undefined,
      executions: 0,
    };
    if (!this.#storage.open(made)) return undefined;
    this.saved.delete(guest);
    this.processes.set(guest, made);
    return made;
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
    const clings = by !== "power" && this.#storage.clings(process);
    if (clings && process.isDying) return;
    if (clings) {
      process.isDying = true;
      this.#storage.killed(process);
      this.#storage.whenDrained(process, () => this.end(process, by));
    } else {
      this.processes.delete(process.guest);
      this.#storage.ended(process);
    }
    if (executing) this.#listener.executionChanged(process, false);
    if (!clings) this.#listener.ended(process, by);
  }
}
