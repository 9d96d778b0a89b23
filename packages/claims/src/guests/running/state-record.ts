/** The owner keeps the version of the guest's state record in the guest's register (`base/state-version.ts`). */
import type { HostEvent } from "../../base/events.ts";
import { compareStateVersions, type StateVersion } from "../../base/state-version.ts";
import type { Now } from "../../base/time.ts";
import { setClaim } from "../claim-change.ts";
import type { ControllerContext } from "../context.ts";
import {
  awaitRecord,
  confirmVersion,
  noteReplicas,
  noteUnsentDisks,
  ownedClaim,
  publishVersion,
} from "../state/claim.ts";
import type { GuestState } from "../state.ts";

/**
 * While more starts than this are under way on a host, or further claims wait for them, those that end within `batchMs`
 * share one ballot for their records. A guest with data stays paused meanwhile, and the last starts are not delayed.
 */
const massStartMin = 8;
const batchMs = 2_000;

export function claimedVersion(g: GuestState): StateVersion | undefined {
  return ownedClaim(g)?.run.version;
}

/** An agent that exited during a start, or a start reported as failed, leaves a paused copy without a state record. */
export function needsRecord(g: GuestState): boolean {
  const claim = ownedClaim(g);
  if (claim?.by !== "quorum" || claim.staleCopy === true || g.action?.kind === "start-paused") return false;
  return (claimedVersion(g)?.epoch ?? 0) < claim.epoch;
}

/** Persists the new state version with the claim, and refreshes the claim at the voters. */
export function onRecorded(
  context: ControllerContext,
  event: Extract<HostEvent, { kind: "recorded" }>,
  now: Now,
): void {
  const g = context.all.get(event.guest);
  const claim = g && ownedClaim(g);
  if (g === undefined || claim?.by !== "quorum") return;
  noteReplicas(g, event.hasSoleReplica === true);
  noteUnsentDisks(g, false);
  const before = claimedVersion(g);
  if (before !== undefined && compareStateVersions(event.version, before) <= 0) return;
  const run = { ...claim.run, version: event.version };
  setClaim(context, g, {
    is: "owned",
    claim: { ...claim, run, ...(event.blocksResume === true && { blocksResume: true }) },
  });
  const isFirst = g.runs.hasExecuted ? before === undefined : (before?.epoch ?? 0) < claim.epoch;
  const { starting, claimPace } = context.here;
  const isBatched = isFirst && event.hasSoleReplica !== true && (starting > massStartMin || claimPace.freeSlots === 0);
  publishVersion(g, isBatched ? Math.ceil(now.bootMs / batchMs) * batchMs : now.bootMs);
  context.touch(g);
}

export function onRecording(context: ControllerContext, event: Extract<HostEvent, { kind: "recording" }>): void {
  const g = context.all.get(event.guest);
  if (g?.claim.is !== "owned") return;
  awaitRecord(g, event.awaits);
  if (event.awaits === undefined) context.touch(g);
}

export function onWritingRecord(
  context: ControllerContext,
  event: Extract<HostEvent, { kind: "marking-replica" | "recording-disks" }>,
): void {
  const g = context.all.get(event.guest);
  if (g === undefined || ownedClaim(g)?.by !== "quorum") return;
  if (event.kind === "marking-replica") noteReplicas(g, true);
  else noteUnsentDisks(g, true);
  context.touch(g);
}

/** Called once a majority has the claim with its current state version. */
export function onVersionConfirmed(context: ControllerContext, g: GuestState): void {
  confirmVersion(g);
  unblockResume(context, g);
}

export function unblockResume(context: ControllerContext, g: GuestState): void {
  const claim = ownedClaim(g);
  if (claim?.blocksResume !== true) return;
  const { blocksResume: _ended, ...rest } = claim;
  setClaim(context, g, { is: "owned", claim: rest });
}
