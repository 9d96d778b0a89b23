/** Schedules guest evaluations: immediately after a change, at a requested time, and periodically as a fallback. */

import { Schedule } from "../base/schedule.ts";
import type { Now } from "../base/time.ts";
import type { GuestId } from "../base/types.ts";
import { priorityOf } from "../placement/snapshot.ts";
import { freeSlots, type LocalState } from "./context.ts";
import type { BatchKind } from "./state/counters.ts";
import type { GuestState } from "./state.ts";

/** Every guest is evaluated once within this period, even without a trigger. */
const sweepMs = 5_000;
/** Limit on the guests swept per period. */
const sweptMax = 250;

const batchKinds: readonly BatchKind[] = ["claiming", "starting"];

export class WorkQueue {
  readonly #here: LocalState;
  readonly #dirty = new Set<GuestId>();
  readonly #schedule = new Schedule();
  /** Guests that wait for a free slot, longest waiting first. */
  readonly #awaitingSlot = { claiming: new Set<GuestId>(), starting: new Set<GuestId>() };
  #sweep: Iterator<GuestId> | undefined;
  #sweptMs: number | undefined;
  /** The guest being evaluated, and the earliest wake time that this evaluation has requested. */
  #current: { readonly guest: GuestId; wakeMs: number } | undefined;

  constructor(deps: { readonly here: LocalState }) {
    this.#here = deps.here;
  }

  touch(guest: GuestId): void {
    this.#dirty.add(guest);
  }

  /** The earliest request of one evaluation wins, and replaces that of the previous evaluation. */
  wake(guest: GuestId, atMs: number): void {
    const current = this.#current?.guest === guest ? this.#current : undefined;
    if (current !== undefined) current.wakeMs = Math.min(current.wakeMs, atMs);
    this.#schedule.set(guest, current?.wakeMs ?? atMs);
  }

  awaitSlot(guest: GuestId, kind: BatchKind): void {
    this.#awaitingSlot[kind].add(guest);
  }

  evaluate(guest: GuestId, work: () => void): void {
    this.#current = { guest, wakeMs: Number.POSITIVE_INFINITY };
    work();
    this.#current = undefined;
  }

  forget(guest: GuestId): void {
    this.#schedule.set(guest, Number.POSITIVE_INFINITY);
    for (const kind of batchKinds) this.#awaitingSlot[kind].delete(guest);
  }

  /** When the next evaluation is due (boot time). */
  get nextMs(): number {
    return this.#dirty.size > 0 || this.#canAdmit ? 0 : this.#schedule.nextMs;
  }

  get #canAdmit(): boolean {
    const { claiming, starting } = this.#awaitingSlot;
    return (
      (claiming.size > 0 && freeSlots(this.#here, "claiming") > 0) ||
      (starting.size > 0 && freeSlots(this.#here, "starting") > 0)
    );
  }

  /** Returns the guests that are due, highest priority first. */
  take(all: ReadonlyMap<GuestId, GuestState>, now: Now): readonly GuestId[] {
    if (this.#schedule.nextMs <= now.bootMs) for (const name of this.#schedule.take(now.bootMs)) this.#dirty.add(name);
    this.#sweepSome(all, now);
    if (this.#canAdmit)
      for (const kind of batchKinds) this.#admit(this.#awaitingSlot[kind], freeSlots(this.#here, kind));
    if (this.#dirty.size === 0) return [];
    const names = [...this.#dirty];
    this.#dirty.clear();
    if (names.length === 1) return names;
    const byPriority = Map.groupBy(names, (name) => priorityOf(all.get(name)?.promise));
    return [...byPriority].sort(([a], [b]) => b - a).flatMap(([, group]) => group);
  }

  /** Queues a few guests at each step, so that a missed wake-up cannot stall a guest. */
  #sweepSome(all: ReadonlyMap<GuestId, unknown>, now: Now): void {
    const count = Math.floor((Math.min(sweptMax, all.size) * (now.bootMs - (this.#sweptMs ?? now.bootMs))) / sweepMs);
    if (this.#sweptMs !== undefined && count < 1 && all.size > 0) return;
    this.#sweptMs = now.bootMs;
    for (let n = Math.min(count, all.size); n > 0; n -= 1) {
      this.#sweep ??= all.keys();
      const next = this.#sweep.next();
      if (next.done === true) this.#sweep = undefined;
      else this.#dirty.add(next.value);
    }
  }

  #admit(waiting: Set<GuestId>, slots: number): void {
    let remaining = slots;
    for (const name of waiting) {
      if (remaining <= 0) return;
      remaining -= 1;
      waiting.delete(name);
      this.#dirty.add(name);
    }
  }
}
