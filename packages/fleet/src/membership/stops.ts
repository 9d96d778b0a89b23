import type { GuestId, GuestView, HostView } from "@berth/claims";
import { guestWord } from "@berth/model";

type StopState = Pick<HostView, "stops">;
export type KnownStop = NonNullable<HostView["stops"]>[number];

export interface Stopped {
  readonly by: string;
  /** End of the stop, by the responding host's clock; null if it lasts until `berth start`. */
  readonly until: string | null;
}

export function lastStopOrder({ stops }: StopState, guest: GuestId): KnownStop | undefined {
  return stops?.find((order) => order.guest === guest);
}

/** What has become of a command, given the order that this host listed right after it. */
export function stopOutcome(state: StopState, issued: KnownStop): "pending" | "confirmed" | "replaced" {
  const order = lastStopOrder(state, issued.guest);
  if (order === undefined || order.serial < issued.serial) return "pending";
  // The ballot may have raised the serial, and a short stop may have ended already.
  const isSameKind = (order.remainingMs === 0) === (issued.remainingMs === 0);
  if (order.by !== issued.by || (order.serial > issued.serial && !isSameKind)) return "replaced";
  return order.isConfirmed ? "confirmed" : "pending";
}

export function stopsInForce({ stops = [] }: StopState): KnownStop[] {
  return stops.filter(({ remainingMs }) => remainingMs !== 0);
}

export function stoppedOf(
  { claims, wallClockMs }: { readonly claims: StopState; readonly wallClockMs: number },
  guest: GuestId,
): Stopped | undefined {
  const order = lastStopOrder(claims, guest);
  if (order === undefined || order.remainingMs === 0) return undefined;
  const { by, remainingMs } = order;
  if (remainingMs === undefined) return { by, until: null };
  return { by, until: new Date(Math.round((wallClockMs + remainingMs) / 1_000) * 1_000).toISOString() };
}

export function stoppedText({ by, until }: Stopped): string {
  if (until === null) return `stopped by ${by} until it is started`;
  const end = new Date(until);
  const local = new Date(end.getTime() - end.getTimezoneOffset() * 60_000);
  return `stopped by ${by} until ${local.toISOString().slice(0, 16).replace("T", " ")}`;
}

/** Stands for an operator's name where the reader may have no login. */
export const anyOperator = "an operator";

/** The protocol's reason names the operator of a stop, up to the end of the shutdown that it has begun. */
export function reasonWithoutOperator({ reason, phase, stoppedBy }: GuestView): string {
  if (stoppedBy !== undefined) return "it is stopped";
  return phase === "stopping" || phase === "releasing" ? "it is being stopped or released" : reason;
}

export function startCommand(guest: GuestId): string {
  return `berth start ${guestWord(guest)}`;
}
