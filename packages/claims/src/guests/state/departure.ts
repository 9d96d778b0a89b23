/** How an owned guest leaves this host: by live migration, or by a shutdown and a release. */

import { type SeenWrites, withReading } from "../../base/shutdown-time.ts";
import type { Now } from "../../base/time.ts";
import type { HostId } from "../../base/types.ts";
import type { Run } from "../../formats/run-id.ts";

/** Delay after a failed migration; it doubles with each further failure. */
const failedPauseMs = 2_000;
const failedPauseMaxMs = 60_000;

/** Cleared with the claim, or when the guest has no more reason to leave. */
interface Departure {
  /** An operator's request. `boots`: a guest that cannot migrate live is shut down and started on the destination. */
  request?: { readonly to: HostId | undefined; readonly boots: boolean } | undefined;
  /** The guest cannot migrate live and is restarted instead. */
  boots?: true;
  /** When the migration in progress was last canceled (boot time). */
  canceledMs?: number | undefined;
  /** The number of consecutive failed migrations, the last reason, and when the next may begin (boot time). */
  failed?: { readonly count: number; readonly why: string; readonly againMs: number };
}

interface ReleaseRequest {
  readonly to: HostId | undefined;
  readonly why?: string;
  readonly handover?: Run;
  readonly mayStrand?: true;
  readonly byDrain?: true;
}

interface Fields {
  departure: Readonly<Departure> | undefined;
  /** The guest's planned destination, and until when (boot time) that plan is valid. */
  plannedDestination: { readonly host: HostId | undefined; readonly untilMs: number } | undefined;
  /** The last attempt showed that the guest cannot migrate live. */
  isImmovable: boolean;
  /** Why the drain of this host has not moved the guest yet. */
  drainWaits: string | undefined;
  /** A pending request to release the guest, for example from an operator or a drain. */
  release: ReleaseRequest | undefined;
  stoppingSinceMs: number | undefined;
  /** Valid only while the guest is being stopped. */
  seenWrites: SeenWrites | undefined;
}

export type DepartureState = Readonly<Fields>;

export const initialDeparture: DepartureState = {
  departure: undefined,
  plannedDestination: undefined,
  isImmovable: false,
  drainWaits: undefined,
  release: undefined,
  stoppingSinceMs: undefined,
  seenWrites: undefined,
};

export function planDestination(g: Fields, host: HostId | undefined, untilMs: number): void {
  g.plannedDestination = { host, untilMs };
}

export function forgetDestination(g: Fields): void {
  g.plannedDestination = undefined;
}

export function explainDrainWait(g: Fields, why: string | undefined): void {
  g.drainWaits = why;
}

export function requestMove(g: Fields, to: HostId | undefined, boots: boolean): void {
  g.departure = { request: { to, boots } };
}

export function withdrawMove({ departure }: { readonly departure: Departure | undefined }): void {
  if (departure !== undefined) departure.request = undefined;
}

/** Returns the departure in progress, or begins one. */
export function ensureDeparture(g: Fields): Readonly<Departure> {
  g.departure ??= {};
  return g.departure;
}

export function noteCancellation(departure: Departure, now: Now): void {
  departure.canceledMs = now.bootMs;
}

export function endCancellation(departure: Departure): void {
  departure.canceledMs = undefined;
}

export function noteMovability(g: Fields, isMovable: boolean): void {
  g.isImmovable = !isMovable;
}

export function fallBackToRestart(departure: Departure): void {
  departure.boots = true;
}

export function countMoveFailure(g: Fields, departure: Departure, why: string, now: Now): void {
  g.plannedDestination = undefined;
  const count = departure.failed?.count ?? 0;
  const pauseMs = Math.min(failedPauseMaxMs, failedPauseMs * 2 ** count);
  departure.failed = { count: count + 1, why, againMs: now.bootMs + pauseMs };
}

export function requestRelease(g: Fields, request: ReleaseRequest): void {
  g.release = request;
}

export function withdrawRelease(g: Fields): void {
  g.release = undefined;
}

/** Returns since when (boot time) the guest is being stopped. */
export function ensureStopping(g: Fields, now: Now): number {
  if (g.stoppingSinceMs === undefined) g.seenWrites = undefined;
  g.stoppingSinceMs ??= now.bootMs;
  return g.stoppingSinceMs;
}

export function noteWrites(g: Fields, bytes: number, now: Now): void {
  g.seenWrites = withReading(g.seenWrites, bytes, now.bootMs);
}

export function cancelStopping(g: Fields): void {
  g.stoppingSinceMs = undefined;
}

export function completeRelease(g: Fields): void {
  g.release = undefined;
  g.stoppingSinceMs = undefined;
}

/** The guest has no more reason to leave. A plan that found no destination is kept, so that it is not repeated. */
export function cancelDeparture(g: Fields): void {
  g.stoppingSinceMs = undefined;
  g.departure = undefined;
  if (g.plannedDestination?.host !== undefined) g.plannedDestination = undefined;
}

/** Called when this host no longer owns the guest. A request to release it must not end a run under a later claim. */
export function clearDeparture(g: Fields): void {
  completeRelease(g);
  g.departure = undefined;
  g.drainWaits = undefined;
  g.plannedDestination = undefined;
}
