/**
 * A guest that runs here although policy promises it no more. Its owner keeps it for a while, for policy reaches hosts one by one and may be taken back.
 * Once all hosts agree, it is libvirt's alone: no claim, no dead-man, and production from before Berth should a policy promise it again.
 */
import { hostMarks } from "../placement/host-marks.ts";
import type { Now } from "../time.ts";
import { free, ownedClaim } from "./claim.ts";
import { setClaim } from "./claim-change.ts";
import type { ControllerContext } from "./context.ts";
import type { GuestState } from "./state.ts";
import { proposeRelease } from "./stopping.ts";

/** Gives the claim up while the guest runs on, if it is time. True when it is done; else looked at again in time. */
export function leaveToLibvirt(context: ControllerContext, g: GuestState, now: Now): boolean {
  const claim = ownedClaim(g);
  const { samePolicySinceMs } = context.here;
  if (claim === undefined || g.promise !== undefined || samePolicySinceMs === undefined) return false;
  // One that Berth itself has paused is resumed first.
  if (g.observed?.state !== "running" && claim.pausedByHand !== true) return false;
  const agreedMs = now.bootMs - Math.max(samePolicySinceMs, g.droppedMs);
  if (!context.rules.mayLeaveRunning(agreedMs) || isRenamed(context, g) || othersWantOthers(context)) return false;
  const { inc, epoch } = claim;
  setClaim(context, g, claim.by === "gossip" ? free : { is: "released", claim: { inc, epoch } });
  g.lastPromise = undefined;
  g.earlier = undefined;
  context.forgetName(g);
  context.claimant.abandon(g.guest);
  const text = `${g.guest} is no longer in any host's policy: it keeps running, unmanaged`;
  context.outbox.note({ level: "info", code: "LEFT_TO_LIBVIRT", guest: g.guest, text });
  proposeRelease(context, g, now);
  return true;
}

/** One text can promise other guests on another host: here it may only warn, after `abortclasses` for instance. That host would start this one. */
function othersWantOthers({ gathering, gossip, here }: ControllerContext): boolean {
  const adverts = gathering.others.flatMap(({ host }) => gossip.store.hosts.get(host) ?? []);
  return adverts.some((advert) => (hostMarks(advert).policy ?? here.policy) !== here.policy);
}

/** Policy promises its UUID or one of its disks under another name: that guest would start beside it. */
function isRenamed({ all }: ControllerContext, g: GuestState): boolean {
  const uuid = g.observed?.uuid;
  const disks = new Set(g.lastPromise?.disks);
  for (const { promise } of all.values())
    if (promise !== undefined && (promise.uuid === uuid || promise.disks?.some((disk) => disks.has(disk)) === true))
      return true;
  return false;
}
