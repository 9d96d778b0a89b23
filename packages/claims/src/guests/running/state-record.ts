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

/** The first record of an adopted guest waits at most this long for those of the others, to share their ballot. */
const adoptionWaitMs = 2_000;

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
  if (g.runs.hasExecuted && before === undefined && event.hasSoleReplica !== true) publishAdopted(context, g, now);
  else publishVersion(g, now.bootMs);
  context.touch(g);
}

/** Records are written more slowly than ballots run, so each would get its own. No guest pauses for this wait. */
function publishAdopted({ all, touch }: ControllerContext, g: GuestState, now: Now): void {
  const running = [...all.values()].filter((each) => each.runs.hasExecuted && ownedClaim(each)?.by === "quorum");
  const isDueSoon = ({ nextRefreshMs }: GuestState) =>
    nextRefreshMs > now.bootMs && nextRefreshMs <= now.bootMs + adoptionWaitMs;
  const waiting = running.filter((each) => each.isVersionPending && isDueSoon(each));
  const isLast = running.every((each) => claimedVersion(each) !== undefined);
  publishVersion(
    g,
    isLast ? now.bootMs : Math.min(now.bootMs + adoptionWaitMs, ...waiting.map((each) => each.nextRefreshMs)),
  );
  for (const each of isLast ? waiting : []) {
    publishVersion(each, now.bootMs);
    touch(each);
  }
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
