import type { ControllerContext } from "../context.ts";
import { type GuestState, isActive } from "../state.ts";

/** Berth neither starts, stops nor moves a held guest. It still pauses and resumes with its host's lease. */
export function isHeld({ holds, rules }: ControllerContext, { guest }: GuestState): boolean {
  return rules.leavesHeldAlone(holds.ofGuest(guest) !== undefined);
}

/** Why a hold keeps this host from claiming the guest, regardless of its owner's state; undefined if none does. */
export function holdReason(
  { self, holds, rules, here, gossip, holder, membership }: ControllerContext,
  g: GuestState,
): string | undefined {
  if (holds.isEmpty) return undefined;
  if (!rules.mayClaimHeld(holds.ofGuest(g.guest), self)) return "held: no other host takes it";
  const { owner = null, inc = 0 } = g.known ?? {};
  if (owner === null || owner === self) return undefined;
  // In quorum mode, the owner's long lease already keeps other hosts away.
  const restarts = g.promise?.mode === "gossip" && holds.restartOf(owner) !== undefined;
  if (!restarts && !rules.awaitsHeldHost(holds.holdsHost(owner))) return undefined;
  if ((here.confirmedOff.get(owner) ?? 0) >= inc) return undefined;
  if (restarts) return `owned by ${owner}, whose agent is restarting`;
  // Also trust the voters about the claim's incarnation: it may have been confirmed dead before this agent started.
  const isReincarnated =
    (gossip.store.hosts.get(owner)?.inc ?? 0) > inc ||
    holder.late.fenceableFromMs(membership.voterIds, owner, inc) === 0;
  return isReincarnated || g.promise?.mode === "gossip" ? `owned by ${owner}, which is held` : undefined;
}

/** Whether the host is powering off and its long lease no longer keeps any guest running. */
export function isSwitchedOff({ here, all }: ControllerContext): boolean {
  return (
    here.switchingOff &&
    [...all.values()].every((g) => g.claim.is !== "owned" || (!isActive(g) && g.action === undefined))
  );
}

export function hasCopyOrClaim(g: GuestState): boolean {
  return g.claim.is === "owned" || (isActive(g) && g.promise !== undefined);
}
