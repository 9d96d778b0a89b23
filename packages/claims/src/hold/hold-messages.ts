/** Messages and stored types of holds (protocol, step 15). They are never sent to hosts whose release lacks holds. */
import type { GuestId, HostId, VoterId } from "../types.ts";

export type HoldSubject = "fleet" | `host/${HostId}` | `guest/${GuestId}`;

const restartSuffix = " (restart)";

/** Announces an agent restart (`restart-grace.ts`). No host has such a name, so 0.2.0+500fbbe only relays it. */
export function restartSubject(host: HostId): HoldSubject {
  return `host/${host}${restartSuffix}`;
}

export function isRestart({ subject }: Pick<HoldOrder, "subject">): boolean {
  return subject.startsWith("host/") && subject.endsWith(restartSuffix);
}

export const holdMaxMs = 24 * 3_600_000;
/** Limit on active holds, and on ended holds that are remembered, so that all fit into one message. */
export const holdsMax = 64;

/** An order only states intent: guests keep running because of the long lease that each host obtains for it. */
export interface HoldOrder {
  readonly subject: HoldSubject;
  /** Of two orders for one subject, the higher serial wins. */
  readonly serial: number;
  /** 0 once the hold has ended. */
  readonly remainingMs: number;
  /**
   * For a guest: the only host that may claim it. For a restart: present if the restart costs the quorum, so that all
   * hosts need a long lease.
   */
  readonly owner?: HostId;
}

/** Limit on active stop orders (about 200), and likewise on lifted ones. All share one message with the holds. */
const stopBytesMax = 20_000;

export function fitsOneMessage(stops: readonly Pick<StopOrder, "guest" | "by">[]): boolean {
  const bytesOf = (text: string) => JSON.stringify(text).replace(/[^ -~]/g, "...").length;
  return stops.reduce((sum, { guest, by }) => sum + 75 + bytesOf(guest) + bytesOf(by), 0) <= stopBytesMax;
}

export interface StopOrder {
  readonly guest: GuestId;
  /** Of two orders for one guest, the higher serial wins. */
  readonly serial: number;
  readonly by: string;
  /** 0 once the stop is lifted; absent for an indefinite stop. */
  readonly remainingMs?: number;
}

export interface WithStops {
  readonly stops?: readonly StopOrder[];
}

/** HOLD: carries the orders that a host knows, and requests the long lease that they require. */
export interface Hold extends WithStops {
  readonly kind: "hold";
  readonly fleet: string;
  readonly cfg: number;
  readonly life: number;
  readonly inc: number;
  readonly nonce: string;
  readonly attempt: number;
  /** Replaces the previous long lease; 0 returns it. */
  readonly leaseMs: number;
  readonly orders: readonly HoldOrder[];
}

/** The reply to HOLD. With `attempt` 0 it is a voter's unsolicited request for a HOLD. */
export interface HoldReply extends WithStops {
  readonly kind: "hold-reply";
  readonly fleet: string;
  readonly cfg: number;
  readonly life: number;
  readonly voter: VoterId;
  readonly attempt: number;
  readonly granted: boolean;
  readonly orders: readonly HoldOrder[];
}

/** A long lease on a voter's disk, with the request that set it. */
export interface StoredLease {
  readonly host: HostId;
  readonly inc: number;
  readonly life: number;
  readonly attempt: number;
  readonly remainingMs: number;
}

/** How often the remaining time is persisted. A restart continues from that value, so it can only add time. */
export const persistIntervalMs = 60_000;

/** Allowance for message delay: another host's remaining time for an order is adopted if it is shorter by more. */
export const skewMs = 2_000;
