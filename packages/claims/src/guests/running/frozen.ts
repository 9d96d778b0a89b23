/**
 * Whether the dead-man has frozen the guest. Only the dead-man thaws or kills it, according to `FeedGuest.owned`: a
 * hypervisor call would hang, and libvirt's destroy would kill a process that still waits for its storage.
 */
import type { GuestId } from "../../base/types.ts";
import { type ControllerContext, stateOf } from "../context.ts";
import { abandonForced } from "../state/action.ts";
import { setPhase } from "../state/phase.ts";
import type { GuestState } from "../state.ts";

export function isFrozen({ here }: ControllerContext, g: GuestState): boolean {
  return here.frozen.has(g.guest);
}

export function noteFrozen(context: ControllerContext, guests: readonly GuestId[]): void {
  const before = context.here.frozen;
  if (before.size === 0 && guests.length === 0) return;
  context.here.frozen = new Set(guests);
  for (const guest of new Set([...before, ...guests])) {
    if (before.has(guest) && context.here.frozen.has(guest)) continue;
    const g = stateOf(context, guest);
    context.touch(g);
    context.feedChanged();
    if (before.has(guest)) continue;
    abandonForced(g);
    if (g.storeLoss?.next !== undefined || context.here.surrendered.has(guest)) continue;
    const text = `${guest} is frozen: it could not be paused in time when the lease expired`;
    context.outbox.log({ level: "warning", code: "GUEST_FROZEN", guest, text });
  }
}

export function setFrozenPhase(g: GuestState, leased: boolean): void {
  setPhase(g, "isolated", leased ? "frozen: it continues when its storage responds" : "frozen: this host has no lease");
}
