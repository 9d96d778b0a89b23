/** Remembers the guests that were shut down on this host to stay off, so that a later cordon counts them as its own. */
import type { DurableRecord } from "../records.ts";
import type { GuestId } from "../types.ts";
import type { ControllerContext } from "./context.ts";

export function storedLastRuns(durable: readonly DurableRecord[]): ReadonlyMap<GuestId, number> {
  return new Map(durable.find((r) => r.kind === "last-runs")?.value.guests);
}

/** @param epoch of the claim that this host releases */
export function noteLastRun(context: ControllerContext, guest: GuestId, epoch: number): void {
  const { here, outbox } = context;
  const kept = [...here.lastRuns].filter(([other]) => !here.policySeen || lastRanHere(context, other));
  here.lastRuns = new Map(kept).set(guest, epoch);
  outbox.persist({ kind: "last-runs", value: { version: 1, guests: [...here.lastRuns] } });
}

/** The release has the epoch after the claim's, so any higher one belongs to a later claim. */
export function lastRanHere({ all, here }: ControllerContext, guest: GuestId): boolean {
  const [epoch, g] = [here.lastRuns.get(guest), all.get(guest)];
  return epoch !== undefined && g !== undefined && (g.known?.epoch ?? 0) <= epoch + 1;
}
