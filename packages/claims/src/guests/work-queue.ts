/** When each guest is looked at: at once when something about it changed, at the moment that it asked for, and now and then without a reason. */

import { priorityOf } from "../placement/snapshot.ts";
import { Schedule } from "../schedule.ts";
import type { Now } from "../time.ts";
import type { GuestId } from "../types.ts";
import { freeSlots, type LocalState } from "./context.ts";
import type { BatchKind, GuestState } from "./state.ts";

/** In so long every guest is looked at once, whether anything asks for it or not. Milliseconds. */
const sweepMs = 5_000;
/** Of more guests, so many in that time. */
const sweptMax = 250;

const portions: readonly BatchKind[] = ["claiming", "starting"];

/** The order of the looks. */
export class WorkQueue {
  readonly #here: LocalState;
  readonly #dirty = new Set<GuestId>();
  readonly #schedule = new Schedule();
  /** Guests whose turn it is, once there is room for them; the longest waiting first. */
  readonly #awaitRoom = { claiming: new Set<GuestId>(), starting: new Set<GuestId>() };
  #sweep: Iterator<GuestId> | undefined;
  #sweptMs: number | undefined;
  /** The guest that is being looked at, and the earliest moment for which this look has asked. */
  #looking: { readonly guest: GuestId; wakeMs: number } | undefined;

  constructor(components: { readonly here: LocalState }) {
    this.#here = components.here;
  }

  touch(guest: GuestId): void {
    this.#dirty.add(guest);
  }

  /** One moment per guest: the earliest of those that one look asks for, and in place of what the look before asked for. */
  wake(guest: GuestId, atMs: number): void {
    const looking = this.#looking?.guest === guest ? this.#looking : undefined;
    if (looking !== undefined) looking.wakeMs = Math.min(looking.wakeMs, atMs);
    this.#schedule.set(guest, looking?.wakeMs ?? atMs);
  }

  awaitRoom(guest: GuestId, portion: BatchKind): void {
    this.#awaitRoom[portion].add(guest);
  }

  /** Carries out one look. */
  look(guest: GuestId, work: () => void): void {
    this.#looking = { guest, wakeMs: Number.POSITIVE_INFINITY };
    work();
    this.#looking = undefined;
  }

  forget(guest: GuestId): void {
    this.#schedule.set(guest, Number.POSITIVE_INFINITY);
    for (const portion of portions) this.#awaitRoom[portion].delete(guest);
  }

  /** Boot-time moment of the next look. */
  get nextMs(): number {
    const isDue =
      this.#dirty.size > 0 ||
      portions.some((portion) => this.#awaitRoom[portion].size > 0 && freeSlots(this.#here, portion) > 0);
    return isDue ? 0 : this.#schedule.nextMs;
  }

  /** Those whose turn it is now, the higher priority first. */
  take(all: ReadonlyMap<GuestId, GuestState>, now: Now): readonly GuestId[] {
    for (const name of this.#schedule.take(now.bootMs)) this.#dirty.add(name);
    this.#takeSome(all, now);
    for (const portion of portions) this.#admit(this.#awaitRoom[portion], freeSlots(this.#here, portion));
    const names = [...this.#dirty];
    this.#dirty.clear();
    return names.sort((a, b) => priorityOf(all.get(b)?.promise) - priorityOf(all.get(a)?.promise));
  }

  /** Every guest is looked at once in a while, so that nothing hangs on a wake that was not thought of: some with each step. */
  #takeSome(all: ReadonlyMap<GuestId, unknown>, now: Now): void {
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

  /** Guests that waited for room are looked at again as far as there is some. */
  #admit(waiting: Set<GuestId>, most: number): void {
    let room = most;
    for (const name of waiting) {
      if (room <= 0) return;
      room -= 1;
      waiting.delete(name);
      this.#dirty.add(name);
    }
  }
}
