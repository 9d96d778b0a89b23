/**
 * The hold orders that this host knows. Safety does not depend on them: see `long-lease.ts`.
 *
 * An ended order is kept, because a host that was switched off meanwhile would otherwise bring it back.
 */
import type { Outbox } from "../outbox.ts";
import type { DurableRecord } from "../records.ts";
import type { Now } from "../time.ts";
import type { GuestId, HostId } from "../types.ts";
import {
  type HoldOrder,
  type HoldSubject,
  holdMaxMs,
  holdsMax,
  isRestart,
  notedMs,
  restartSubject,
  skewMs,
} from "./hold-messages.ts";
import { StopOrders } from "./stop-orders.ts";

interface Kept extends Omit<HoldOrder, "remainingMs"> {
  /** When the hold ends (boot time); 0 once it has ended. */
  readonly untilMs: number;
}

/** Returns a fingerprint of the orders that is equal on all hosts that agree on them. */
export function ordersText(orders: readonly HoldOrder[]): string {
  return orders.map(({ subject, serial, remainingMs }) => `${subject} ${serial} ${remainingMs > 0}`).join("\n");
}

/** This host's table of hold orders, shared with its voter. */
export class HoldOrders {
  readonly #outbox: Outbox;
  #kept = new Map<HoldSubject, Kept>();
  #notedMs: number;
  #version = 0;
  readonly stops: StopOrders;
  /** When (boot time) the next hold ends or the remaining times are next persisted. */
  nextMs = Number.POSITIVE_INFINITY;

  constructor(components: { readonly outbox: Outbox }, durable: readonly DurableRecord[], now: Now) {
    this.#outbox = components.outbox;
    this.#notedMs = now.bootMs;
    this.stops = new StopOrders(components, durable, now);
    for (const order of durable.find((r) => r.kind === "holds")?.value ?? [])
      this.#kept.set(order.subject, kept(order, now));
    this.#schedule();
  }

  /** Grows with every change. */
  get version(): number {
    return this.#version + this.stops.version;
  }

  /** Whether there has never been a hold or a stop order. */
  get isEmpty(): boolean {
    return this.#kept.size === 0 && this.stops.isEmpty;
  }

  /** Returns until when (boot time) the host is held, individually or with the fleet; 0 if it is not. */
  hostUntilMs(host: HostId): number {
    if (this.isEmpty) return 0;
    return Math.max(this.#kept.get("fleet")?.untilMs ?? 0, this.#kept.get(`host/${host}`)?.untilMs ?? 0);
  }

  holdsHost(host: HostId): boolean {
    return this.hostUntilMs(host) > 0;
  }

  ofGuest(guest: GuestId): Pick<HoldOrder, "owner"> | undefined {
    const found = this.isEmpty ? undefined : this.#kept.get(`guest/${guest}`);
    return found !== undefined && found.untilMs > 0 ? found : undefined;
  }

  restartOf(host: HostId): Kept | undefined {
    const found = this.isEmpty ? undefined : this.#kept.get(restartSubject(host));
    return found !== undefined && found.untilMs > 0 ? found : undefined;
  }

  /** Returns until when (boot time) another voter's restart may leave `host` without a quorum; 0 if none may. */
  quorumGapUntilMs(host: HostId): number {
    let untilMs = 0;
    for (const order of this.#kept.values())
      if (order.owner !== undefined && order.owner !== host && isRestart(order))
        untilMs = Math.max(untilMs, order.untilMs);
    return untilMs;
  }

  get holdsAnything(): boolean {
    return Number.isFinite(this.nextMs);
  }

  list(now: Now): readonly HoldOrder[] {
    return [...this.#kept.values()].map(({ untilMs, ...order }) => ({
      ...order,
      remainingMs: untilMs === 0 ? 0 : Math.max(1, untilMs - now.bootMs),
    }));
  }

  /** Adds a local order, with a serial above all known orders for its subject. */
  order(order: HoldOrder, now: Now): void {
    this.merge([{ ...order, serial: Math.max(order.serial, (this.#kept.get(order.subject)?.serial ?? 0) + 1) }], now);
  }

  merge(orders: readonly HoldOrder[], now: Now): void {
    const news = orders
      .map((order) => kept(order, now))
      .filter((heard) => replaces(heard, this.#kept.get(heard.subject)));
    if (news.length > 0) this.#change(news, now);
  }

  tick(now: Now): void {
    this.stops.tick(now);
    if (now.bootMs < this.nextMs) return;
    const over = [...this.#kept.values()].filter(({ untilMs }) => untilMs > 0 && untilMs <= now.bootMs);
    this.#change(
      over.map((order) => ({ ...order, untilMs: 0 })),
      now,
    );
  }

  #change(news: readonly Kept[], now: Now): void {
    const before = this.#kept;
    const all = [...new Map([...before, ...news.map((order) => [order.subject, order] as const)]).values()];
    all.sort((a, b) => b.serial - a.serial || (a.subject < b.subject ? -1 : 1));
    const [inForce, over] = [all.filter(({ untilMs }) => untilMs > 0), all.filter(({ untilMs }) => untilMs === 0)];
    // Restart announcements never displace an operator's hold, however many hosts restart at once.
    const fitting = new Set(inForce.toSorted((a, b) => Number(isRestart(a)) - Number(isRestart(b))).slice(0, holdsMax));
    const remembered = [...inForce.filter((order) => fitting.has(order)), ...over.slice(0, holdsMax)];
    this.#kept = new Map(remembered.map((order) => [order.subject, order]));
    for (const order of news)
      if (before.has(order.subject) || this.#kept.has(order.subject)) this.#tell(order, before.get(order.subject), now);
    this.#outbox.persist({ kind: "holds", value: this.list(now) });
    this.#notedMs = now.bootMs;
    this.#schedule();
  }

  #tell({ subject, serial, untilMs }: Kept, before: Kept | undefined, now: Now): void {
    this.#version += 1;
    if (isRestart({ subject })) return;
    const what = subject === "fleet" ? "the fleet" : subject.replace("/", " ");
    if (untilMs > 0 && serial !== before?.serial) {
      const text = `${what} is held for ${Math.ceil((untilMs - now.bootMs) / 60_000)} min`;
      this.#outbox.note({ level: "info", code: "HOLD_BEGINS", text });
    } else if (untilMs === 0 && (before?.untilMs ?? 0) > 0)
      this.#outbox.note({ level: "info", code: "HOLD_ENDS", text: `${what} is no longer held` });
  }

  #schedule(): void {
    const ends = [...this.#kept.values()].map(({ untilMs }) => untilMs).filter((ms) => ms > 0);
    this.nextMs = ends.length === 0 ? Number.POSITIVE_INFINITY : Math.min(this.#notedMs + notedMs, ...ends);
  }
}

function kept({ remainingMs, ...order }: HoldOrder, now: Now): Kept {
  return { ...order, untilMs: remainingMs > 0 ? now.bootMs + Math.min(holdMaxMs, remainingMs) : 0 };
}

function replaces(heard: Kept, own: Kept | undefined): boolean {
  if (own === undefined || heard.serial !== own.serial) return heard.serial > (own?.serial ?? -1);
  return own.untilMs > 0 && (heard.untilMs === 0 || heard.untilMs < own.untilMs - skewMs);
}
