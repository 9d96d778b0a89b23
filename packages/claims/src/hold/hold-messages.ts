/** What is said and stored of holds (protocol, step 15). Hosts of a release without holds are sent none of it. */
import type { GuestId, HostId, VoterId } from "../types.ts";

/** What is held still. */
export type HoldSubject = "fleet" | `host/${HostId}` | `guest/${GuestId}`;

const restartSuffix = " (restart)";

/** Announces the restart of an agent (`restart-grace.ts`). No host has such a name, so release 0.2.0 only passes it on. */
export function restartSubject(host: HostId): HoldSubject {
  return `host/${host}${restartSuffix}`;
}

export function isRestart({ subject }: Pick<HoldOrder, "subject">): boolean {
  return subject.startsWith("host/") && subject.endsWith(restartSuffix);
}

/** The longest hold, ms. */
export const holdMaxMs = 24 * 3_600_000;
/** So many holds can be in force, and as many that are over are remembered: all of them travel in one message. */
export const holdsMax = 64;

/** An operator's order. It says what is wanted; what keeps guests running is the long lease that each host gets for it. */
export interface HoldOrder {
  readonly subject: HoldSubject;
  /** Of two orders about one subject the higher one counts. */
  readonly serial: number;
  /** 0 when it is over. */
  readonly remainingMs: number;
  /** Of a guest: the one host that may claim it. Of a restart: present if the quorum is lost meanwhile, so that all hosts need a long lease. */
  readonly owner?: HostId;
}

/** The stops in force may take so many bytes, enough for about 200, and so may the lifted ones: all travel in one message with the holds. */
const stopBytesMax = 20_000;

export function fitsOneMessage(stops: readonly Pick<StopOrder, "guest" | "by">[]): boolean {
  const bytesOf = (text: string) => JSON.stringify(text).replace(/[^ -~]/g, "...").length;
  return stops.reduce((sum, { guest, by }) => sum + 75 + bytesOf(guest) + bytesOf(by), 0) <= stopBytesMax;
}

/** An operator's order to keep a guest off, whatever policy says. */
export interface StopOrder {
  readonly guest: GuestId;
  /** Of two orders about one guest the higher one counts. */
  readonly serial: number;
  readonly by: string;
  /** 0 once it is lifted; absent for a stop without an end. */
  readonly remainingMs?: number;
}

/** The sender's stops, where it has any. They are left out for a host of a release without stops. */
export interface WithStops {
  readonly stops?: readonly StopOrder[];
}

/** HOLD: the orders that a host knows, and the lease that it wants for them. */
export interface Hold extends WithStops {
  readonly kind: "hold";
  readonly fleet: string;
  readonly cfg: number;
  readonly life: number;
  readonly inc: number;
  readonly nonce: string;
  readonly attempt: number;
  /** Replaces the long lease before; 0 gives it back. */
  readonly leaseMs: number;
  readonly orders: readonly HoldOrder[];
}

/** Answer to HOLD; with `attempt` 0 a voter's call for one. */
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

/** What is left is written down this often. After a restart the count goes on from there: later, never sooner. */
export const notedMs = 60_000;

/** Another host's count of the same order is taken when it is shorter by more than the way of a message. */
export const skewMs = 2_000;
