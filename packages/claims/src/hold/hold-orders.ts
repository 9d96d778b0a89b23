/**
 * The hold orders that this host knows. Safety does not depend on them: see `long-lease.ts`.
 *
 * An ended order is kept, because a host that was switched off meanwhile would otherwise bring it back. Once it is
 * evicted, the highest evicted serial stands in for it: an unknown order that is no newer has ended.
 */

import type { Outbox } from "../base/outbox.ts";
import type { Now } from "../base/time.ts";
import type { GuestId, HostId } from "../base/types.ts";
import {
  type HoldOrder,
  type HoldSubject,
  holdMaxMs,
  holdsMax,
  persistIntervalMs,
  skewMs,
} from "../formats/hold-messages.ts";
import { decodeSubject, encodeSubject, isAnnouncement, type OrderSubject } from "../formats/orders.ts";
import type { DurableRecord } from "../formats/records.ts";
import type { Rules } from "../rules/rules.ts";
import { StopOrders } from "./stop-orders.ts";

export interface TrackedOrder extends Omit<HoldOrder, "remainingMs"> {
  readonly about: OrderSubject;
  /** When the hold ends (boot time); 0 once it has ended. */
  readonly untilMs: number;
}

/** Returns a fingerprint of the orders that is equal on all hosts that agree on them. */
export function ordersText(orders: readonly HoldOrder[]): string {
  return orders.map(({ subject, serial, remainingMs }) => `${subject} ${serial} ${remainingMs > 0}`).join("\n");
}

export class HoldOrders {
  readonly #outbox: Outbox;
  readonly #rules: Rules;
  #orders = new Map<HoldSubject, TrackedOrder>();
  /** The highest serial of an ended order that was evicted; -1 if none was. */
  #evicted: number;
  #persistedMs: number;
  #version = 0;
  readonly stops: StopOrders;
  /** When (boot time) the next hold ends or the remaining times are next persisted. */
  nextMs = Number.POSITIVE_INFINITY;

  constructor(deps: { readonly rules: Rules; readonly outbox: Outbox }, durable: readonly DurableRecord[], now: Now) {
    this.#outbox = deps.outbox;
    this.#rules = deps.rules;
    this.#persistedMs = now.bootMs;
    this.stops = new StopOrders(deps, durable, now);
    const stored = durable.find((r) => r.kind === "holds");
    this.#evicted = stored?.evicted ?? -1;
    for (const order of stored?.value ?? []) this.#orders.set(order.subject, toTracked(order, now));
    this.#schedule();
  }

  /** A counter that grows with every change of a hold or a stop. */
  get version(): number {
    return this.#version + this.stops.version;
  }

  /** Whether there has never been a hold or a stop order. */
  get isEmpty(): boolean {
    return this.#orders.size === 0 && this.stops.isEmpty;
  }

  /** Returns until when (boot time) the host is held, individually or with the fleet; 0 if it is not. */
  hostUntilMs(host: HostId): number {
    if (this.isEmpty) return 0;
    return Math.max(
      this.inForce({ kind: "fleet" })?.untilMs ?? 0,
      this.inForce({ kind: "host", name: host })?.untilMs ?? 0,
    );
  }

  holdsHost(host: HostId): boolean {
    return this.hostUntilMs(host) > 0;
  }

  inForce(about: OrderSubject): TrackedOrder | undefined {
    const found = this.#orders.get(encodeSubject(about));
    return found !== undefined && found.untilMs > 0 ? found : undefined;
  }

  ofGuest(guest: GuestId): Pick<HoldOrder, "owner"> | undefined {
    return this.isEmpty ? undefined : this.inForce({ kind: "guest", name: guest });
  }

  restartOf(host: HostId): TrackedOrder | undefined {
    return this.isEmpty ? undefined : this.inForce({ kind: "restart", name: host });
  }

  /** The announcements of voters whose power-off has left the fleet without a quorum. */
  get quorumLosses(): readonly TrackedOrder[] {
    return [...this.#orders.values()].filter(
      (order) => order.owner !== undefined && order.untilMs > 0 && order.about.kind === "power-off",
    );
  }

  /** Ends the order in force, but no later one that this host has yet to receive. */
  expire(about: OrderSubject, now: Now): void {
    const order = this.inForce(about);
    if (order !== undefined) this.merge([{ subject: order.subject, serial: order.serial, remainingMs: 0 }], now);
  }

  /** Returns until when (boot time) another voter's restart may leave `host` without a quorum; 0 if none may. */
  quorumGapUntilMs(host: HostId): number {
    let untilMs = 0;
    for (const order of this.#orders.values())
      if (order.owner !== undefined && order.owner !== host && isAnnouncement(order.about))
        untilMs = Math.max(untilMs, order.untilMs);
    return untilMs;
  }

  get holdsAnything(): boolean {
    return Number.isFinite(this.nextMs);
  }

  list(now: Now): readonly HoldOrder[] {
    return [...this.#orders.values()].map(({ untilMs, about: _, ...order }) => ({
      ...order,
      remainingMs: untilMs === 0 ? 0 : Math.max(1, untilMs - now.bootMs),
    }));
  }

  /**
   * Issues an order with a serial above all known ones. A serial from a slow clock could otherwise be taken for that of
   * an evicted order.
   */
  order(about: OrderSubject, order: Omit<HoldOrder, "subject">, now: Now): void {
    const highest = Math.max(0, ...[...this.#orders.values()].map(({ serial }) => serial));
    this.merge([{ subject: encodeSubject(about), ...order, serial: Math.max(order.serial, highest + 1) }], now);
  }

  /** Returns an ending order for each received hold that this host has already evicted as ended. */
  endsOf(orders: readonly HoldOrder[]): readonly HoldOrder[] {
    const stale = orders.filter((order) => order.remainingMs > 0 && this.#isEvicted(order));
    return stale.map(({ subject, serial }) => ({ subject, serial, remainingMs: 0 }));
  }

  #isEvicted({ subject, serial }: HoldOrder): boolean {
    return !this.#orders.has(subject) && this.#rules.isEvictedHold(serial, this.#evicted);
  }

  merge(orders: readonly HoldOrder[], now: Now): void {
    const updates = orders
      .filter((order) => !this.#isEvicted(order))
      .map((order) => toTracked(order, now))
      .filter((received) => replaces(received, this.#orders.get(received.subject)));
    if (updates.length > 0) this.#change(updates, now);
  }

  tick(now: Now): void {
    this.stops.tick(now);
    if (now.bootMs < this.nextMs) return;
    const ended = [...this.#orders.values()].filter(({ untilMs }) => untilMs > 0 && untilMs <= now.bootMs);
    this.#change(
      ended.map((order) => ({ ...order, untilMs: 0 })),
      now,
    );
  }

  #change(updates: readonly TrackedOrder[], now: Now): void {
    const before = this.#orders;
    const all = [...new Map([...before, ...updates.map((order) => [order.subject, order] as const)]).values()];
    all.sort((a, b) => b.serial - a.serial || (a.subject < b.subject ? -1 : 1));
    const [inForce, ended] = [all.filter(({ untilMs }) => untilMs > 0), all.filter(({ untilMs }) => untilMs === 0)];
    const fitting = new Set(inForce.toSorted((a, b) => evictionRank(a) - evictionRank(b)).slice(0, holdsMax));
    const remembered = [
      ...inForce.filter((order) => fitting.has(order) || isFleetShutdown(order)),
      ...ended.slice(0, holdsMax),
    ];
    this.#orders = new Map(remembered.map((order) => [order.subject, order]));
    this.#evicted = Math.max(this.#evicted, ended[holdsMax]?.serial ?? -1);
    for (const order of updates)
      if (before.has(order.subject) || this.#orders.has(order.subject))
        this.#onChanged(order, before.get(order.subject), now);
    this.#outbox.persist({
      kind: "holds",
      value: this.list(now),
      ...(this.#evicted >= 0 && { evicted: this.#evicted }),
    });
    this.#persistedMs = now.bootMs;
    this.#schedule();
  }

  #onChanged({ about, serial, untilMs }: TrackedOrder, before: TrackedOrder | undefined, now: Now): void {
    this.#version += 1;
    if (isAnnouncement(about)) return;
    const what = "name" in about ? `${about.kind} ${about.name}` : "the fleet";
    if (untilMs > 0 && serial !== before?.serial) {
      const text = `${what} is held for ${Math.ceil((untilMs - now.bootMs) / 60_000)} min`;
      this.#outbox.log({ level: "info", code: "HOLD_BEGINS", text });
    } else if (untilMs === 0 && (before?.untilMs ?? 0) > 0)
      this.#outbox.log({ level: "info", code: "HOLD_ENDS", text: `${what} is no longer held` });
  }

  #schedule(): void {
    const ends = [...this.#orders.values()].map(({ untilMs }) => untilMs).filter((ms) => ms > 0);
    this.nextMs =
      ends.length === 0 ? Number.POSITIVE_INFINITY : Math.min(this.#persistedMs + persistIntervalMs, ...ends);
  }
}

function isFleetShutdown({ about: { kind } }: TrackedOrder): boolean {
  return kind === "fleet-shutdown" || kind === "fleet-power-off";
}

/** Ranks announcements last, so that they displace no operator's hold however many hosts restart at once. */
function evictionRank(order: TrackedOrder): number {
  return Number(isAnnouncement(order.about));
}

function toTracked({ remainingMs, ...order }: HoldOrder, now: Now): TrackedOrder {
  return {
    ...order,
    about: decodeSubject(order.subject),
    untilMs: remainingMs > 0 ? now.bootMs + Math.min(holdMaxMs, remainingMs) : 0,
  };
}

function replaces(received: TrackedOrder, own: TrackedOrder | undefined): boolean {
  if (own === undefined || received.serial !== own.serial) return received.serial > (own?.serial ?? -1);
  return own.untilMs > 0 && (received.untilMs === 0 || received.untilMs < own.untilMs - skewMs);
}
