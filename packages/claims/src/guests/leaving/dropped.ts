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
import { endCondition, noteCondition } from "../state/conditions.ts";
import { retainPromise } from "../state/policy.ts";
import { forgetFeedEntry } from "../state/process.ts";
import type { GuestState } from "../state.ts";
import { proposeRelease } from "./stopping.ts";

/** The owner announces its intent this long ahead, because it may be cut off just when it leaves the guest. */
const noticeMs = 60_000;
const pollMs = 5_000;

/** Releases the claim and leaves the guest running, once that is due. Returns true if it did. */
export function leaveToLibvirt(context: ControllerContext, g: GuestState, now: Now): boolean {
  const claim = ownedClaim(g);
  if (claim === undefined || g.promise !== undefined) return false;
  const isAnnounced = isDueBy(context, g, now.bootMs + noticeMs);
  if (isAnnounced !== (g.leavingSinceMs !== undefined)) context.advertChanged(g);
  if (!isAnnounced) {
    endCondition(g, "leavingSinceMs");
    return false;
  }
  const spreadMs = noteCondition(g, "leavingSinceMs", now) + noticeMs / 2;
  const isKnown = context.startupBarrier.others.every(({ host }) => (context.gossip.lastSeenMs(host) ?? 0) >= spreadMs);
  if (!isKnown || !isDueBy(context, g, now.bootMs)) {
    context.wakeGuest(g, now.bootMs + pollMs);
    return false;
  }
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

function isDueBy(context: ControllerContext, g: GuestState, atMs: number): boolean {
  const { samePolicySinceMs } = context.here;
  if (samePolicySinceMs === undefined) return false;
  // A guest that Berth itself paused is resumed first.
  if (g.observed?.state !== "running" && ownedClaim(g)?.pausedByHand !== true) return false;
  const agreedMs = atMs - Math.max(samePolicySinceMs, g.droppedMs);
  return context.rules.mayLeaveRunning(agreedMs) && !isRenamed(context, g) && !isPolicyDifferentElsewhere(context);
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
