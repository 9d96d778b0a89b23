/** What a hold means for the look at one guest. */
import type { ControllerContext } from "../guests/context.ts";
import { type GuestState, isActive } from "../guests/state.ts";

/** Berth neither starts, stops nor moves it. It still pauses with its host's lease, and goes on with the next. */
export function isHeld({ holds, rules }: ControllerContext, { guest }: GuestState): boolean {
  return rules.leavesHeldAlone(holds.ofGuest(guest) !== undefined);
}

/** Why this host does not ask for the guest, whatever became of its owner; undefined where no hold is in the way. */
export function heldAway(
  { self, holds, rules, here, gossip, holder, membership }: ControllerContext,
  g: GuestState,
): string | undefined {
  if (holds.isEmpty) return undefined;
  if (!rules.mayClaimHeld(holds.ofGuest(g.guest), self)) return "held: no other host takes it";
  const { owner = null, inc = 0 } = g.known ?? {};
  if (owner === null || owner === self) return undefined;
  // In quorum mode the owner's long lease keeps the others away.
  const restarts = g.promise?.mode === "gossip" && holds.restartOf(owner) !== undefined;
  if (!restarts && !rules.awaitsHeldHost(holds.holdsHost(owner))) return undefined;
  if ((here.confirmedOff.get(owner) ?? 0) >= inc) return undefined;
  if (restarts) return `owned by ${owner}, whose agent is restarting`;
  // Of the incarnation that has the claim the voters know best: it may have been confirmed dead before this agent started.
  const isReborn =
    (gossip.store.hosts.get(owner)?.inc ?? 0) > inc ||
    holder.late.fenceableFromMs(membership.voterIds, owner, inc) === 0;
  return isReborn || g.promise?.mode === "gossip" ? `owned by ${owner}, which is held` : undefined;
}

/** The host goes down, and nothing is left that its long lease keeps running. */
export function isSwitchedOff({ here, all }: ControllerContext): boolean {
  return (
    here.switchingOff && [...all.values()].every((g) => g.claim.is !== "owned" || (!isActive(g) && g.act === undefined))
  );
}

/** Whether a long lease would keep anything of the guest. */
export function hasCopyOrClaim(g: GuestState): boolean {
  return g.claim.is === "owned" || (isActive(g) && g.promise !== undefined);
}
