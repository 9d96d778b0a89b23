/** Messages and stored types of holds (protocol, step 15). They are never sent to hosts whose release lacks holds. */
import type { GuestId, HostId, VoterId } from "../base/types.ts";

export type HoldSubject = "fleet" | `host/${HostId}` | `guest/${GuestId}`;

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

/** How long a stop or start may take to be confirmed. Must be shorter than the 5 s timeout of local API clients. */
export const stopCommandMs = 4_000;

/** The space for active stop orders (about 200) in a hold message, and likewise for lifted ones. */
const stopBytesMax = 20_000;

type NamedStop = Pick<StopOrder, "guest" | "by">;

/** Returns the leading stop orders that fit into `bytesMax` of a hold message. */
export function fittingStops<T extends NamedStop>(stops: readonly T[], bytesMax = stopBytesMax): readonly T[] {
  const bytesOf = (text: string) => JSON.stringify(text).replace(/[^ -~]/g, "...").length;
  let bytes = 0;
  for (const [at, { guest, by }] of stops.entries()) {
    bytes += 75 + bytesOf(guest) + bytesOf(by);
    if (bytes > bytesMax) return stops.slice(0, at);
  }
  return stops;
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
  /** The voter refuses the lease of a host that has rebooted, or may do so because it is in quarantine. */
  readonly withholdsLeases?: true;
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

/** Allowance for message delay. A host adopts a peer's remaining time only if that is shorter by more than this. */
export const skewMs = 2_000;
