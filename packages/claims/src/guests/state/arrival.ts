import type { Now } from "../../base/time.ts";
import type { HostId } from "../../base/types.ts";

/** An incoming migration. Times are boot time. */
interface MutableArrival {
  readonly from: HostId;
  readonly ticket: string;
  /** The number of the source's agent run at the time of the offer. */
  readonly sourceRun: number | undefined;
  /** An operator had suspended the guest on the source, so it stays paused. */
  readonly pausedByHand: boolean;
  /** This host's incarnation when it issued the ticket. */
  readonly inc: number;
  /** When the transfer ended; undefined before that. */
  transferEndedMs: number | undefined;
  /** Why the copy will never be resumed, and since when. */
  dropped: { readonly why: string; readonly sinceMs: number } | undefined;
}

export type Arrival = Readonly<MutableArrival>;

interface Fields {
  arrival: Arrival | undefined;
}

export type ArrivalState = Readonly<Fields>;

export const initialArrival: ArrivalState = {
  arrival: undefined,
};

export function beginArrival(g: Fields, offer: Omit<Arrival, "transferEndedMs" | "dropped">): void {
  g.arrival = { ...offer, transferEndedMs: undefined, dropped: undefined };
}

export function endTransfer(arrival: MutableArrival, now: Now): void {
  arrival.transferEndedMs ??= now.bootMs;
}

export function restartConfirmationTimeout(arrival: MutableArrival, now: Now): void {
  if (arrival.transferEndedMs !== undefined) arrival.transferEndedMs = now.bootMs;
}

export function abortArrival(arrival: MutableArrival, why: string, now: Now): void {
  arrival.dropped = { why, sinceMs: now.bootMs };
}

export function endArrival(g: Fields): void {
  g.arrival = undefined;
}
