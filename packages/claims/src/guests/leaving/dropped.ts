/**
 * Handles a running guest that was removed from policy. Its owner keeps it for a while, because policy reaches hosts
 * one by one and may be reverted. Once all hosts agree, the guest becomes unmanaged: it has no claim and no dead-man
 * protection, and is adopted if policy promises it again.
 */

import type { Now } from "../../base/time.ts";
import { decodeHostAdvert } from "../../formats/host-adverts.ts";
import { setClaim } from "../claim-change.ts";
import type { ControllerContext } from "../context.ts";
import { free, ownedClaim } from "../state/claim.ts";
import { retainPromise } from "../state/policy.ts";
import { forgetFeedEntry } from "../state/process.ts";
import type { GuestState } from "../state.ts";
import { proposeRelease } from "./stopping.ts";

/** Releases the claim and leaves the guest running, once that is due. Returns true if it did. */
export function leaveToLibvirt(context: ControllerContext, g: GuestState, now: Now): boolean {
  const claim = ownedClaim(g);
  const { samePolicySinceMs } = context.here;
  if (claim === undefined || g.promise !== undefined || samePolicySinceMs === undefined) return false;
  // A guest that Berth itself paused is resumed first.
  if (g.observed?.state !== "running" && claim.pausedByHand !== true) return false;
  const agreedMs = now.bootMs - Math.max(samePolicySinceMs, g.droppedMs);
  if (!context.rules.mayLeaveRunning(agreedMs) || isRenamed(context, g) || isPolicyDifferentElsewhere(context))
    return false;
  const { inc, epoch } = claim;
  setClaim(context, g, claim.by === "gossip" ? free : { is: "released", claim: { inc, epoch } });
  retainPromise(g, undefined);
  forgetFeedEntry(g);
  if (context.rules.endsWith("promised name", "abandonment")) context.forgetName(g.guest);
  context.claimant.abandon(g.guest);
  const text = `${g.guest} is no longer in any host's policy: it keeps running, unmanaged`;
  context.outbox.log({ level: "info", code: "LEFT_TO_LIBVIRT", guest: g.guest, text });
  proposeRelease(context, g, now);
  return true;
}

/**
 * Whether another host promises a different set of guests, and so might start this one. The same policy text can
 * evaluate differently, for example after `abortclasses`.
 */
function isPolicyDifferentElsewhere({ startupBarrier, gossip, here }: ControllerContext): boolean {
  const adverts = startupBarrier.others.flatMap(({ host }) => gossip.store.hosts.get(host) ?? []);
  return adverts.some((advert) => (decodeHostAdvert(advert).policy ?? here.policy) !== here.policy);
}

/** Policy promises the guest's UUID or one of its disks under another name, which would start as a second copy. */
function isRenamed({ all }: ControllerContext, g: GuestState): boolean {
  const uuid = g.observed?.uuid;
  const disks = new Set(g.lastPromise?.disks);
  for (const { promise } of all.values())
    if (promise !== undefined && (promise.uuid === uuid || promise.disks?.some((disk) => disks.has(disk)) === true))
      return true;
  return false;
}
