/** Decides whether a guest may write to a disk that its claim did not include (protocol, step 13). */

import type { DiskRequest } from "../../base/disk-request.ts";
import { isRecordCurrent } from "../../base/state-version.ts";
import type { Now } from "../../base/time.ts";
import type { GuestId, HostId } from "../../base/types.ts";
import type { DiskOutcome } from "../../claimant/proposal.ts";
import type { ControllerContext } from "../context.ts";
import { noteDiskResponse, ownedClaim } from "../state/claim.ts";
import type { GuestState } from "../state.ts";
import { unfencedOwners } from "./disk-fence.ts";
import { remoteProcess } from "./remote-process.ts";

/** A request that cannot be handled now gets no response, and the agent repeats it. */
export function onDiskRequest(context: ControllerContext, guest: GuestId, request: DiskRequest, now: Now): void {
  const { all, holder, here, claimant } = context;
  const g = all.get(guest);
  const claim = g && ownedClaim(g);
  if (g === undefined || claim === undefined) return;
  const respond = (obstacle: string | undefined) => noteDiskResponse(g, { id: request.id, obstacle });
  if (claim.by === "gossip" || request.identity === undefined) respond(recordedUse(context, request, now));
  else if (!holder.isLeased(now) || here.clearing || claim.inc !== holder.identity.inc)
    respond("this host has no lease, so it cannot tell whether another guest uses the disk");
  else if (g.action?.kind === "move") respond("the guest is migrating");
  else if (g.nextTryMs <= now.bootMs && isRecordCurrent(claim.run.version, request.announcedIn))
    claimant.propose(guest, { kind: "refresh", isUrgent: true, run: claim.run, disk: request });
}

/** Responds to a request once a majority has accepted its refresh. */
export function onDiskOutcome(context: ControllerContext, g: GuestState, outcome: DiskOutcome, now: Now): void {
  const { request, isChosen, holder } = outcome;
  const { id } = request;
  if (isChosen)
    noteDiskResponse(g, { id, obstacle: recordedUse(context, request, now) ?? lateWrites(context, g, now) });
  else if (holder?.heldBy !== undefined && holder.owner !== null)
    noteDiskResponse(g, { id, obstacle: inUseText(holder.heldBy, holder.owner), heldBy: holder.heldBy });
}

function inUseText(guest: GuestId, host: HostId): string {
  return `${guest} on ${host} has not released the disk, and may still write to it`;
}

/**
 * Finds a user on another host that holds no register: it is in gossip mode, got the disk through virsh or an older
 * release, or has migrated since policy took the disk from it.
 */
function recordedUse(context: ControllerContext, { users }: DiskRequest, now: Now): string | undefined {
  for (const user of users) {
    const host = possibleHost(context, user, now);
    if (host !== undefined) return inUseText(user, host);
  }
  return undefined;
}

/** Returns the other host on which the guest may write to the disks of its record. */
function possibleHost(context: ControllerContext, guest: GuestId, now: Now): HostId | undefined {
  const g = context.all.get(guest);
  const host = g && remoteProcess(context, g, now)?.host;
  if (host === undefined || g?.known?.owner !== host) return host;
  const advert = context.gossip.store.guest(guest).get(host);
  // The record of a guest that waits to start describes its last run, and its claim has taken the disks of the next.
  const awaitsStart = advert?.state === "off" && advert.epoch >= g.known.epoch && g.known.run.pin === undefined;
  return awaitsStart ? undefined : host;
}

function lateWrites(context: ControllerContext, g: GuestState, now: Now): string | undefined {
  if (g.promise?.diskFence === undefined) return undefined;
  const host = unfencedOwners(context, g, g.promise, now)[0]?.host;
  return host && `${host} may still have writes in flight; if it is off, run \`berth confirm-dead ${host}\``;
}
