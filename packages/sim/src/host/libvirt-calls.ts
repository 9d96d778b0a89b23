/**
 * The calls in progress in one libvirtd.
 *
 * Calls for the same guest are serialized, as by libvirt's per-domain job lock, so a suspend queues behind a resume
 * that hangs. A call takes effect between its start and its response. When libvirtd restarts, every pending call fails,
 * and whether it took effect is random.
 */
import type { HostStorage } from "../storage/host-storage.ts";
import type { EventQueue, Scheduled } from "../time/event-queue.ts";
import type { Prng } from "../time/prng.ts";
import type { GuestProcess } from "./guest-process.ts";

export type Operation = "start" | "suspend" | "resume" | "destroy" | "let-go" | "save" | "restore";

/** `failed`: the domain is missing or already exists, or libvirtd stopped. `held`: another host has the disk lock. */
export type CallResult = "done" | "failed" | "held";

export interface Call {
  readonly operation: Operation;
  readonly guest: string;
  readonly isManual: boolean;
  /** The guest's process when the call was made. */
  readonly process: GuestProcess | undefined;
  readonly onResult: (result: CallResult) => void;
  timer: Scheduled | undefined;
  dropped: boolean;
  /** Whether the call was due while the host was suspended, and takes effect when the host wakes. */
  overslept: boolean;
  /** Whether the guest is paused and the call is waiting for its pending I/O. */
  drains: boolean;
}

interface CallHost {
  readonly processes: ReadonlyMap<string, GuestProcess>;
  isAsleep(): boolean;
  durationMs(operation: Operation): number;
  effect(call: Call): CallResult;
}

/** Interval at which a call to a frozen process is retried. */
const frozenPollMs = 50;

export class LibvirtCalls {
  readonly #hanging = new Set<Operation>();
  readonly #calls = new Map<string, Call[]>();
  readonly #queue: EventQueue;
  readonly #random: Prng;
  readonly #storage: HostStorage;
  readonly #host: CallHost;
  readonly #finish = (call: Call): void => this.#finished(call);

  constructor(
    { queue, random, storage }: { readonly queue: EventQueue; readonly random: Prng; readonly storage: HostStorage },
    host: CallHost,
  ) {
    this.#queue = queue;
    this.#random = random;
    this.#storage = storage;
    this.#host = host;
  }

  add(operation: Operation, guest: string, isManual: boolean, onResult: (result: CallResult) => void): void {
    const call: Call = {
      operation,
      guest,
      isManual,
      onResult,
      process: this.#host.processes.get(guest),
      timer: undefined,
      dropped: false,
      overslept: false,
      drains: false,
    };
    const waiting = this.#calls.get(guest);
    if (waiting === undefined) {
      this.#calls.set(guest, [call]);
      this.#begin(call);
    } else waiting.push(call);
  }

  has(guest: string): boolean {
    return this.#calls.has(guest);
  }

  /** Whether the guest's calls wait for one that hangs. */
  hangs(guest: string): boolean {
    const [head] = this.#calls.get(guest) ?? [];
    return head !== undefined && this.#hanging.has(head.operation);
  }

  /** Fails every pending call. A call in progress may still take effect. */
  failAll(): void {
    for (const calls of [...this.#calls.values()]) {
      for (const [index, call] of calls.entries()) {
        this.#queue.cancel(call.timer);
        call.dropped = true;
        if (index === 0 && !this.#waitsForThaw(call) && this.#random.chance(0.5)) this.#host.effect(call);
        this.#queue.after(1, call.onResult, "failed" as const);
      }
    }
    this.#calls.clear();
  }

  dropAll(): void {
    for (const calls of this.#calls.values()) {
      for (const call of calls) {
        this.#queue.cancel(call.timer);
        call.dropped = true;
      }
    }
    this.#calls.clear();
  }

  /** A call that waits behind another when the host wakes was due during the suspension too. */
  onWake(): void {
    for (const [, ...waiting] of this.#calls.values())
      for (const call of waiting) call.overslept ||= !this.#hanging.has(call.operation);
  }

  forgetHangs(): void {
    this.#hanging.clear();
  }

  hang(operation: Operation): void {
    this.#hanging.add(operation);
    for (const head of this.#heads(operation)) this.#queue.cancel(head.timer);
  }

  unhang(operation: Operation): void {
    this.#hanging.delete(operation);
    for (const head of this.#heads(operation)) {
      this.#queue.cancel(head.timer);
      this.#begin(head);
    }
  }

  /** Returns the calls of one kind that are in progress and have not taken effect yet. */
  #heads(operation: Operation): Call[] {
    return [...this.#calls.values()].flatMap(([head]) => (head?.operation === operation && !head.drains ? [head] : []));
  }

  #begin(call: Call): void {
    if (this.#hanging.has(call.operation)) return;
    call.timer = this.#queue.after(this.#host.durationMs(call.operation), this.#finish, call);
  }

  #finished(call: Call): void {
    if (call.dropped) return;
    if (this.#host.isAsleep()) {
      call.overslept = true;
      call.timer = this.#queue.after(50, this.#finish, call);
      return;
    }
    if (this.#waitsForThaw(call)) {
      call.timer = this.#queue.after(frozenPollMs, this.#finish, call);
      return;
    }
    const result = this.#host.effect(call);
    const process = this.#host.processes.get(call.guest);
    if (call.operation === "let-go" && result === "done" && process !== undefined) {
      call.drains = true;
      this.#storage.whenUnlocked(process, () =>
        this.#respond(call, this.#host.processes.get(call.guest) === process ? "done" : "failed"),
      );
      return;
    }
    if (call.operation !== "suspend" || result !== "done" || process === undefined) {
      this.#respond(call, result);
      return;
    }
    call.drains = true;
    this.#storage.whenDrained(process, () =>
      this.#respond(call, this.#host.processes.get(call.guest) === process ? "done" : "failed"),
    );
  }

  #waitsForThaw({ operation, guest }: Call): boolean {
    const process = this.#host.processes.get(guest);
    return operation !== "destroy" && process?.isFrozen === true && !process.isDying;
  }

  #respond(call: Call, result: CallResult): void {
    if (call.dropped) return;
    if (this.#waitsForThaw(call)) {
      this.#queue.after(
        frozenPollMs,
        () => this.#respond(call, this.#host.processes.has(call.guest) ? result : "failed"),
        undefined,
      );
      return;
    }
    this.#queue.after(this.#random.between(0, 1), call.onResult, result);
    const calls = this.#calls.get(call.guest);
    calls?.shift();
    const next = calls?.[0];
    if (next === undefined) this.#calls.delete(call.guest);
    else this.#begin(next);
  }
}
