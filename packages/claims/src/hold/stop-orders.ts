/**
 * Stop orders: guests that an operator has stopped (protocol, step 15). They spread like hold orders, but need no lease
 * and may be indefinite.
 *
 * A lifted stop is kept, because a host that was off meanwhile would otherwise bring it back.
 */
import type { Outbox } from "../outbox.ts";
import type { DurableRecord } from "../records.ts";
import type { Now } from "../time.ts";
import type { GuestId, VoterId } from "../types.ts";
import { fitsOneMessage, persistIntervalMs, type StopOrder, skewMs } from "./hold-messages.ts";

interface TrackedOrder extends Omit<StopOrder, "remainingMs"> {
  /** When the stop ends (boot time); 0 once it is lifted, and infinity if it is indefinite. */
  readonly untilMs: number;
}

export class StopOrders {
  readonly #outbox: Outbox;
  #orders = new Map<GuestId, TrackedOrder>();
  /** The serials that each voter last reported from its disk. */
  readonly #reported = new Map<VoterId, ReadonlyMap<GuestId, number>>();
  /** The time of the last tick. Counting from an earlier time only overstates the remaining times. */
  #ticked: Now;
  /** Grows with every change. */
  version = 0;
  /** When (boot time) the next stop ends or the remaining times are next persisted. */
  nextMs = Number.POSITIVE_INFINITY;

  constructor(deps: { readonly outbox: Outbox }, durable: readonly DurableRecord[], now: Now) {
    this.#outbox = deps.outbox;
    this.#ticked = now;
    for (const order of durable.find((r) => r.kind === "stops")?.value ?? [])
      this.#orders.set(order.guest, toTracked(order, now));
    this.#schedule(now);
  }

  get isEmpty(): boolean {
    return this.#orders.size === 0;
  }

  /** Returns who stopped the guest; undefined unless a stop is in force. */
  stoppedBy(guest: GuestId): string | undefined {
    const found = this.#orders.get(guest);
    return found !== undefined && found.untilMs > 0 ? found.by : undefined;
  }

  list(now: Now): readonly StopOrder[] {
    return [...this.#orders.values()].map(({ untilMs, ...order }) =>
      Number.isFinite(untilMs)
        ? { ...order, remainingMs: untilMs === 0 ? 0 : Math.max(1, untilMs - now.bootMs) }
        : order,
    );
  }

  field(now: Now = this.#ticked): { readonly stops?: readonly StopOrder[] } {
    return this.isEmpty ? {} : { stops: this.list(now) };
  }

  /** Whether the sender of `orders` has every order of this table. */
  isKnownFrom(orders: readonly StopOrder[] = []): boolean {
    const theirs = new Map(orders.map((order) => [order.guest, order]));
    return [...this.#orders.values()].every(({ guest, serial, untilMs }) => {
      const order = theirs.get(guest);
      return order?.serial === serial && (order.remainingMs === 0) === (untilMs === 0);
    });
  }

  order(order: StopOrder, now: Now): void {
    this.merge([{ ...order, serial: Math.max(order.serial, (this.#orders.get(order.guest)?.serial ?? 0) + 1) }], now);
  }

  merge(orders: readonly StopOrder[], now: Now): void {
    const updates = orders
      .map((order) => toTracked(order, now))
      .filter((received) => replaces(received, this.#orders.get(received.guest)));
    if (updates.length > 0) this.#change(updates, now);
  }

  onReport(voter: VoterId, orders: readonly StopOrder[] = []): void {
    this.#reported.set(voter, new Map(orders.map(({ guest, serial }) => [guest, serial])));
  }

  /** Returns the voters that have reported this order as persisted. */
  votersWith({ guest, serial }: StopOrder): VoterId[] {
    return [...this.#reported].filter(([, serials]) => serials.get(guest) === serial).map(([voter]) => voter);
  }

  tick(now: Now): void {
    this.#ticked = now;
    if (now.bootMs < this.nextMs) return;
    const ended = [...this.#orders.values()].filter(({ untilMs }) => untilMs > 0 && untilMs <= now.bootMs);
    this.#change(
      ended.map((order) => ({ ...order, untilMs: 0 })),
      now,
    );
  }

  #change(updates: readonly TrackedOrder[], now: Now): void {
    const before = this.#orders;
    const all = [...new Map([...before, ...updates.map((order) => [order.guest, order] as const)]).values()];
    all.sort((a, b) => b.serial - a.serial || (a.guest < b.guest ? -1 : 1));
    const lifted = all.filter(({ untilMs }) => untilMs === 0);
    while (!fitsOneMessage(lifted)) lifted.pop();
    this.#orders = new Map(
      [...all.filter(({ untilMs }) => untilMs > 0), ...lifted].map((order) => [order.guest, order]),
    );
    for (const order of updates)
      if (before.has(order.guest) || this.#orders.has(order.guest)) this.#announce(order, before.get(order.guest));
    this.#outbox.persist({ kind: "stops", value: this.list(now) });
    this.#schedule(now);
  }

  #announce({ guest, serial, by, untilMs }: TrackedOrder, before: TrackedOrder | undefined): void {
    this.version += 1;
    if (untilMs > 0 && serial !== before?.serial)
      this.#outbox.log({ level: "info", code: "STOP_BEGINS", guest, text: `${guest} is stopped by ${by}` });
    else if (untilMs === 0 && (before?.untilMs ?? 0) > 0)
      this.#outbox.log({ level: "info", code: "STOP_ENDS", guest, text: `${guest} is no longer stopped` });
  }

  #schedule(now: Now): void {
    const ends = [...this.#orders.values()].map(({ untilMs }) => untilMs).filter((ms) => ms > 0 && Number.isFinite(ms));
    this.nextMs = ends.length === 0 ? Number.POSITIVE_INFINITY : Math.min(now.bootMs + persistIntervalMs, ...ends);
  }
}

function toTracked({ remainingMs = Number.POSITIVE_INFINITY, ...order }: StopOrder, now: Now): TrackedOrder {
  return { ...order, untilMs: remainingMs > 0 ? now.bootMs + remainingMs : 0 };
}

/** For the same serial, the shorter remaining time wins, because a host that was off has not counted that time. */
function replaces(other: TrackedOrder, own: TrackedOrder | undefined): boolean {
  if (own === undefined || other.serial !== own.serial) return other.serial > (own?.serial ?? -1);
  return own.untilMs > 0 && (other.untilMs === 0 || other.untilMs < own.untilMs - skewMs);
}
