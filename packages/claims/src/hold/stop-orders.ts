/**
 * This host's copy of the stop orders that were chosen in the guests' registers (protocol, step 15). Status shows it,
 * and it is all that releases up to 0.2.0+e1c7737 know of stops.
 *
 * The copy has each guest's latest order, in force or lifted, until the guest's register is collected. The newest
 * orders spread with the hold messages. The rest, the overflow, spreads in the guests' adverts.
 */

import type { Outbox } from "../base/outbox.ts";
import type { Now } from "../base/time.ts";
import type { GuestId, VoterId } from "../base/types.ts";
import { fittingStops, persistIntervalMs, type StopOrder, skewMs, type WithStops } from "../formats/hold-messages.ts";
import { slotRegister } from "../formats/orders.ts";
import type { DurableRecord } from "../formats/records.ts";

interface TrackedOrder extends Omit<StopOrder, "remainingMs"> {
  /** When the stop ends (boot time); 0 once it is lifted, and infinity if it is indefinite. */
  readonly untilMs: number;
}

/** The space in a reply for lifts from the overflow. */
const answerBytesMax = 4_000;

export class StopOrders {
  readonly #outbox: Outbox;
  readonly #orders = new Map<GuestId, TrackedOrder>();
  /** The highest serial that this host has proposed for each guest. A register may have it although the command failed. */
  readonly #commanded = new Map<GuestId, number>();
  /** The orders that hold messages carry. */
  #newest: ReadonlyMap<GuestId, TrackedOrder> = new Map();
  #changedAdverts = new Set<GuestId>();
  #changedOrders = new Set<GuestId>();
  /** The serials that each voter last reported from its disk. */
  readonly #reported = new Map<VoterId, ReadonlyMap<GuestId, number>>();
  /** The time of the last tick. Counting from an earlier time only overstates the remaining times. */
  #ticked: Now;
  /** A counter that grows with every change of an order. */
  version = 0;
  /** When (boot time) the next stop ends or the remaining times are next persisted. */
  nextMs = Number.POSITIVE_INFINITY;

  constructor(deps: { readonly outbox: Outbox }, durable: readonly DurableRecord[], now: Now) {
    this.#outbox = deps.outbox;
    this.#ticked = now;
    const { value = [], olderLifts = [] } = durable.find((r) => r.kind === "stops") ?? {};
    for (const order of [...value, ...olderLifts]) this.#orders.set(order.guest, toTracked(order, now));
    this.#arrange(now);
    for (const guest of this.#orders.keys()) this.#noteOverflow(guest);
  }

  /** Whether this agent run has never known an order. */
  get isEmpty(): boolean {
    return this.#orders.size === 0 && this.version === 0;
  }

  /**
   * The highest serial in hold messages. A new order exceeds it, so that it is sent even if its host's clock is slow.
   */
  get highestSerial(): number {
    return Math.max(0, ...[...this.#newest.values()].map(({ serial }) => serial));
  }

  /** Returns who stopped the guest; undefined unless a stop is in force. */
  stoppedBy(guest: GuestId): string | undefined {
    const found = this.#orders.get(guest);
    return found !== undefined && found.untilMs > 0 ? found.by : undefined;
  }

  list(now: Now): readonly StopOrder[] {
    return sorted(this.#orders.values()).map((order) => toOrder(order, now));
  }

  /** Returns the later of this host's order for the guest and `other`. */
  latest(guest: GuestId, other: StopOrder | undefined, now: Now): StopOrder | undefined {
    const own = this.#orders.get(guest);
    return own === undefined || (other !== undefined && replaces(toTracked(other, now), own))
      ? other
      : toOrder(own, now);
  }

  noteCommand({ guest, serial }: StopOrder): void {
    this.#commanded.set(guest, Math.max(serial, this.#commanded.get(guest) ?? 0));
  }

  /** Returns the highest serial that this host knows to have been given for the guest, confirmed or not. */
  lastSerial(guest: GuestId): number | undefined {
    const serials = [this.#orders.get(guest)?.serial ?? [], this.#commanded.get(guest) ?? []].flat();
    return serials.length === 0 ? undefined : Math.max(...serials);
  }

  /** Returns the stops that fit into a hold message. */
  forMessage(now: Now = this.#ticked): WithStops {
    return this.isEmpty ? {} : { stops: [...this.#newest.values()].map((order) => toOrder(order, now)) };
  }

  /**
   * Returns the stops for a hold reply. It adds the lifts from the overflow that `received` lacks, because older
   * releases read no stops from adverts.
   */
  forReply(received: readonly StopOrder[] | undefined, now: Now): WithStops {
    const { stops } = this.forMessage(now);
    const stale = (received ?? []).filter(({ remainingMs }) => remainingMs !== 0);
    const lifts = stale.flatMap(({ guest }) => this.overflow(guest, now) ?? []).filter((own) => own.remainingMs === 0);
    return stops === undefined ? {} : { stops: [...stops, ...fittingStops(lifts, answerBytesMax)] };
  }

  /** Returns the guest's order if hold messages have no room for it. */
  overflow(guest: GuestId, now: Now = this.#ticked): StopOrder | undefined {
    const own = this.#orders.get(guest);
    return own === undefined || this.#newest.has(guest) ? undefined : toOrder(own, now);
  }

  /** Returns the guests whose {@link overflow} has changed since the last call. */
  takeChangedAdverts(): ReadonlySet<GuestId> {
    const changed = this.#changedAdverts;
    if (changed.size > 0) this.#changedAdverts = new Set();
    return changed;
  }

  /** Returns the guests whose order has changed or was deleted since the last call. */
  takeChangedOrders(): ReadonlySet<GuestId> {
    const changed = this.#changedOrders;
    if (changed.size > 0) this.#changedOrders = new Set();
    return changed;
  }

  /** Whether the sender of `orders` has every order that a hold message would tell it. */
  isKnownFrom(orders: readonly StopOrder[] = []): boolean {
    const theirs = new Map(orders.map((order) => [order.guest, order]));
    return [...this.#newest.values()].every(({ guest, serial, untilMs }) => {
      const order = theirs.get(guest);
      return order?.serial === serial && (order.remainingMs === 0) === (untilMs === 0);
    });
  }

  merge(orders: readonly StopOrder[], now: Now): void {
    const updates = new Map<GuestId, TrackedOrder>();
    for (const order of orders) {
      const { guest } = order;
      const received = toTracked(order, now);
      if (replaces(received, updates.get(guest) ?? this.#orders.get(guest))) updates.set(guest, received);
    }
    if (updates.size > 0) this.#change([...updates.values()], now);
  }

  /** Deletes the orders of guests that every member has forgotten. */
  forget(guests: readonly { readonly guest: GuestId }[], now: Now): void {
    for (const { guest } of guests) this.#commanded.delete(guest);
    const deleted = guests.filter(({ guest }) => this.#orders.delete(guest));
    if (deleted.length === 0) return;
    for (const { guest } of deleted) this.#changedOrders.add(guest);
    this.version += 1;
    this.#change([], now);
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
    const timed = [...this.#orders.values()].filter(isTimed);
    // The adverts of timed stops are renewed, because their remaining time does not count down.
    for (const { guest } of timed) this.#noteOverflow(guest);
    const ended = timed.filter(({ untilMs }) => untilMs <= now.bootMs).map((order) => ({ ...order, untilMs: 0 }));
    this.#change(ended, now);
  }

  #change(updates: readonly TrackedOrder[], now: Now): void {
    for (const order of updates) {
      this.#announce(order, this.#orders.get(order.guest));
      this.#orders.set(order.guest, order);
    }
    const before = this.#newest;
    this.#arrange(now);
    for (const guest of [...before.keys(), ...updates.map((order) => order.guest)]) this.#noteOverflow(guest);
    this.#persist(now);
  }

  #noteOverflow(guest: GuestId): void {
    if (!this.#newest.has(guest)) this.#changedAdverts.add(guest);
  }

  /**
   * Stores the orders. The older lifts go into a field of their own, because an older release would send all of `value`
   * in one message.
   */
  #persist(now: Now): void {
    const all = this.list(now);
    const isOlderLift = ({ guest, remainingMs }: StopOrder) => remainingMs === 0 && !this.#newest.has(guest);
    const [value, olderLifts] = [all.filter((order) => !isOlderLift(order)), all.filter(isOlderLift)];
    this.#outbox.persist({ kind: "stops", value, ...(olderLifts.length > 0 && { olderLifts }) });
  }

  #announce({ guest, serial, by, untilMs }: TrackedOrder, before: TrackedOrder | undefined): void {
    this.version += 1;
    this.#changedOrders.add(guest);
    if (guest === slotRegister) return;
    if (untilMs > 0 && serial !== before?.serial)
      this.#outbox.log({ level: "info", code: "STOP_BEGINS", guest, text: `${guest} is stopped by ${by}` });
    else if (untilMs === 0 && (before?.untilMs ?? 0) > 0)
      this.#outbox.log({ level: "info", code: "STOP_ENDS", guest, text: `${guest} is no longer stopped` });
  }

  /** Selects the newest orders, and schedules the next tick. */
  #arrange(now: Now): void {
    const all = sorted(this.#orders.values());
    const [inForce, lifted] = [all.filter(({ untilMs }) => untilMs > 0), all.filter(({ untilMs }) => untilMs === 0)];
    this.#newest = new Map([...fittingStops(inForce), ...fittingStops(lifted)].map((order) => [order.guest, order]));
    const ends = all.filter(isTimed).map(({ untilMs }) => untilMs);
    this.nextMs = ends.length === 0 ? Number.POSITIVE_INFINITY : Math.min(now.bootMs + persistIntervalMs, ...ends);
  }
}

/** Sorts the stops in force before the lifted ones, and each group newest first. */
function sorted(orders: Iterable<TrackedOrder>): TrackedOrder[] {
  const rank = ({ untilMs }: TrackedOrder) => Number(untilMs === 0);
  return [...orders].sort((a, b) => rank(a) - rank(b) || b.serial - a.serial || (a.guest < b.guest ? -1 : 1));
}

function isTimed({ untilMs }: TrackedOrder): boolean {
  return untilMs > 0 && Number.isFinite(untilMs);
}

/** Runs for every order of every hold message, where a spread would be several times as costly. */
function toTracked({ guest, serial, by, remainingMs = Number.POSITIVE_INFINITY }: StopOrder, now: Now): TrackedOrder {
  return { guest, serial, by, untilMs: remainingMs > 0 ? now.bootMs + remainingMs : 0 };
}

function toOrder({ guest, serial, by, untilMs }: TrackedOrder, now: Now): StopOrder {
  if (!Number.isFinite(untilMs)) return { guest, serial, by };
  return { guest, serial, by, remainingMs: untilMs === 0 ? 0 : Math.max(1, untilMs - now.bootMs) };
}

/** For the same serial, the shorter remaining time wins, because a host that was off has not counted that time. */
function replaces(other: TrackedOrder, own: TrackedOrder | undefined): boolean {
  if (own === undefined || other.serial !== own.serial) return other.serial > (own?.serial ?? -1);
  return own.untilMs > 0 && (other.untilMs === 0 || other.untilMs < own.untilMs - skewMs);
}
