/**
 * Verifies that the known claim of a guest was actually chosen.
 *
 * The known claim may come from a single voter, which accepted a value that was never chosen. Two such values that name
 * different hosts look like two live owners, and every host would wait forever. A real owner advertises its claim. So
 * if the named owner is alive but does not advertise it, the register is read again at a majority. The host that the
 * register names then learns that it is the owner, and claims or releases the guest.
 */
import type { Now } from "../../base/time.ts";
import type { ControllerContext } from "../context.ts";
import { noteVerification, verifyIntervalMs } from "../state/known-claim.ts";
import type { GuestState } from "../state.ts";

/**
 * Whether the owner advertises the known claim or a later one. An earlier one does not count: the known claim may be
 * that of a clone in gossip mode, with an incarnation that the voters would never report as late.
 */
export function isAdvertisedByOwner({ gossip }: ControllerContext, { guest, known }: GuestState): boolean {
  if (known === undefined || known.owner === null) return false;
  const advert = gossip.store.guest(guest).get(known.owner);
  return advert?.owner === known.owner && advert.inc >= known.inc && advert.epoch >= known.epoch;
}

/** Boot time; undefined if there is no other owner, or the owner advertises the claim. */
export function verifyDueMs(context: ControllerContext, g: GuestState): number | undefined {
  const owner = g.known?.owner ?? null;
  if (owner === null || owner === context.self || isAdvertisedByOwner(context, g)) return undefined;
  return Math.max(g.knownSinceMs, g.lastVerifiedMs) + verifyIntervalMs;
}

/**
 * Returns when (boot time) to try claiming a guest whose owner has gone silent; the voters know whether it is alive.
 * RENEW replies list at most `guestsPerMessage` late hosts, and may omit this owner.
 */
export function silenceDueMs(context: ControllerContext, g: GuestState): number {
  const owner = g.known?.owner ?? null;
  if (owner === null || owner === context.self) return Number.POSITIVE_INFINITY;
  const timeoutMs = Math.max(verifyIntervalMs, 3 * context.gossip.refreshMs);
  return (
    Math.max(context.gossip.lastSeenMs(owner) ?? 0, g.knownSinceMs, context.here.startedMs, g.silenceAskedMs) +
    timeoutMs
  );
}

export function verifyClaim(context: ControllerContext, g: GuestState, now: Now): void {
  noteVerification(g, now);
  context.claimant.propose(g.guest, { kind: "refresh" });
  context.wakeGuest(g, now.bootMs + verifyIntervalMs);
}
