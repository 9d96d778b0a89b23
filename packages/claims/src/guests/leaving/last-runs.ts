/** Remembers the guests whose claims have ended on this host, so that a later cordon counts them as its own. */

import type { GuestId } from "../../base/types.ts";
import type { DurableRecord } from "../../formats/records.ts";
import type { ControllerContext } from "../context.ts";

/** A guest that has left policy may return, so this many of them are remembered. */
const unknownMax = 64;

export function storedLastRuns(durable: readonly DurableRecord[]): ReadonlyMap<GuestId, number> {
  return new Map(durable.find((r) => r.kind === "last-runs")?.value.guests);
}

/** @param ended each guest with the epoch of its claim, which this host releases or loses with its incarnation */
export function noteLastRuns(context: ControllerContext, ended: readonly (readonly [GuestId, number])[]): void {
  if (ended.length === 0) return;
  const { all, here } = context;
  const unknown = here.policySeen ? [...here.lastRuns.keys()].filter((guest) => !all.has(guest)) : [];
  const forgotten = new Set(unknown.slice(0, -unknownMax));
  const kept = [...here.lastRuns].filter(([other]) => !forgotten.has(other) && lastRanHere(context, other));
  storeLastRuns(context, [...kept, ...ended]);
}

/** A guest whose register is deleted returns as a new one, whose epochs begin again. */
export function forgetLastRuns(
  context: Pick<ControllerContext, "here" | "outbox">,
  guests: readonly { readonly guest: GuestId }[],
): void {
  const kept = new Map(context.here.lastRuns);
  for (const { guest } of guests) kept.delete(guest);
  if (kept.size < context.here.lastRuns.size) storeLastRuns(context, kept);
}

function storeLastRuns(
  { here, outbox }: Pick<ControllerContext, "here" | "outbox">,
  runs: Iterable<readonly [GuestId, number]>,
): void {
  here.lastRuns = new Map(runs);
  outbox.persist({ kind: "last-runs", value: { version: 1, guests: [...here.lastRuns] } });
}

/** The release has the epoch after the claim's, so any higher one belongs to a later claim. */
export function lastRanHere(context: ControllerContext, guest: GuestId): boolean {
  if (isClaimLostByReset(context, guest)) return true;
  const { all, here, self } = context;
  const [epoch, g] = [here.lastRuns.get(guest), all.get(guest)];
  return epoch !== undefined && (g?.known?.owner ?? self) === self && (g?.known?.epoch ?? 0) <= epoch + 1;
}

/** After `reset-quorum`, the register may show a claim from before the guest's last run on this host. */
export function isClaimLostByReset({ all, here, membership }: ControllerContext, guest: GuestId): boolean {
  const [epoch = 0, known] = [here.lastRuns.get(guest), all.get(guest)?.known];
  return membership.config.reset !== undefined && known !== undefined && known.epoch < epoch;
}
