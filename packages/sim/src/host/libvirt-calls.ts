/**
 * The calls that one libvirtd has under way.
 *
 * Calls about one guest wait for each other, as libvirt's per-domain job lock makes them: a suspend queues behind a
 * resume that hangs. What a call does happens somewhere between its beginning and its answer; a libvirtd that restarts
 * fails every call it had, and whether the effect came about is a coin.
 */
import type { HostStorage } from "../storage/host-storage.ts";
import type { EventQueue, Scheduled } from "../time/event-queue.ts";
import type { Prng } from "../time/prng.ts";
import type { GuestProcess } from "./guest-process.ts";

export type Operation = "start" | "suspend" | "resume" | "destroy" | "let-go" | "save" | "restore";

/** What a libvirt call answers. `failed`: no such domain, already there, or libvirtd went away. `held`: another host has its disk. */
export type Answer = "done" | "failed" | "held";

export interface Call {
  readonly operation: Operation;
  readonly guest: string;
  readonly byHand: boolean;
  readonly answered: (answer: Answer) => void;
  timer: Scheduled | undefined;
  dropped: boolean;
  /** It was due while the host slept, and is carried out when the host wakes. */
  overslept: boolean;
  /** The guest is paused, and what it has under way is waited for. */
  drains: boolean;
}

/** The machine on which the calls act. */
interface CallHost {
  readonly processes: ReadonlyMap<string, GuestProcess>;
  isAsleep(): boolean;
  durationMs(operation: Operation): number;
  effect(call: Call): Answer;
}

/** How often a call to a frozen process is looked at. */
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

  add(operation: Operation, guest: string, byHand: boolean, answered: (answer: Answer) => void): void {
    const call: Call = {
      operation,
      guest,
      byHand,
      answered,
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

  /** Each call fails, with or without its effect. */
  failAll(): void {
    for (const calls of [...this.#calls.values()]) {
      for (const [index, call] of calls.entries()) {
        this.#queue.cancel(call.timer);
        call.dropped = true;
        if (index === 0 && !this.#waitsForThaw(call) && this.#random.chance(0.5)) this.#host.effect(call);
        this.#queue.after(1, call.answered, "failed" as const);
      }
    }
    this.#calls.clear();
  }

  /** No call gets an answer. */
  dropAll(): void {
    for (const calls of this.#calls.values()) {
      for (const call of calls) {
        this.#queue.cancel(call.timer);
        call.dropped = true;
      }
    }
    this.#calls.clear();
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

  /** The calls of one kind that are under way and have not had their effect. */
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
    const answer = this.#host.effect(call);
    const process = this.#host.processes.get(call.guest);
    if (call.operation === "let-go" && answer === "done" && process !== undefined) {
      call.drains = true;
      this.#storage.whenUnlocked(process, () =>
        this.#answer(call, this.#host.processes.get(call.guest) === process ? "done" : "failed"),
      );
      return;
    }
    if (call.operation !== "suspend" || answer !== "done" || process === undefined) {
      this.#answer(call, answer);
      return;
    }
    call.drains = true;
    this.#storage.whenDrained(process, () =>
      this.#answer(call, this.#host.processes.get(call.guest) === process ? "done" : "failed"),
    );
  }

  #waitsForThaw({ operation, guest }: Call): boolean {
    const process = this.#host.processes.get(guest);
    return operation !== "destroy" && process?.isFrozen === true && !process.isDying;
  }

  #answer(call: Call, answer: Answer): void {
    if (call.dropped) return;
    if (this.#waitsForThaw(call)) {
      this.#queue.after(
        frozenPollMs,
        () => this.#answer(call, this.#host.processes.has(call.guest) ? answer : "failed"),
        undefined,
      );
      return;
    }
    this.#queue.after(this.#random.between(0, 1), call.answered, answer);
    const calls = this.#calls.get(call.guest);
    calls?.shift();
    const next = calls?.[0];
    if (next === undefined) this.#calls.delete(call.guest);
    else this.#begin(next);
  }
}
