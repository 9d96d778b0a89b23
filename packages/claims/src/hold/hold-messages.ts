/** What is said and stored of holds (protocol, step 15). Hosts of a release without holds are sent none of it. */
import type { GuestId, HostId, VoterId } from "../words.ts";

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
export const holdMostMs = 24 * 3_600_000;
/** So many holds can be in force, and as many that are over are remembered: all of them travel in one message. */
export const holdsMost = 64;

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

/** HOLD: the orders that a host knows, and the lease that it wants for them. */
export interface Hold {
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
export interface HoldReply {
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
