/** Records which guests a host cannot start, as reported by its agent. A host that reports nothing counts as ready. */

import type { HostEvent, StartObstacle } from "../../base/events.ts";
import { isRecordCurrent } from "../../base/state-version.ts";
import type { GuestId, HostId } from "../../base/types.ts";
import type { RegisterValue } from "../../formats/registers.ts";
import { isReadyTo } from "../../placement/obstacles.ts";
import type { PlacementGuest } from "../../placement/snapshot.ts";
import type { ControllerContext } from "../context.ts";
import { allowProposal } from "../state/candidacy.ts";
import { learnVersion, retrySilenceCheck } from "../state/known-claim.ts";
import { discardPlan } from "../state/vacancy.ts";
import { type GuestState, isActive } from "../state.ts";

export function onReadiness(
  context: ControllerContext,
  { host, obstacles }: Extract<HostEvent, { kind: "readiness" }>,
): void {
  context.here.readinessFrom.add(host);
  if (obstacles.length === 0 && !context.here.obstacles.has(host)) return;
  const before = context.here.obstacles.get(host) ?? new Map<GuestId, StartObstacle>();
  const after = new Map(obstacles.map((obstacle) => [obstacle.guest, obstacle]));
  if (after.size === 0) context.here.obstacles.delete(host);
  else context.here.obstacles.set(host, after);
  for (const guest of new Set([...before.keys(), ...after.keys()])) {
    const [was, is] = [before.get(guest), after.get(guest)];
    const isSame = was?.why === is?.why && was?.kind === is?.kind && was?.lacksLocalData === is?.lacksLocalData;
    const g = isSame ? undefined : context.all.get(guest);
    if (g === undefined) continue;
    // Another host's obstacle matters only for a guest that needs a host, or that this host may hand over.
    if (host !== context.self && g.vacancy === undefined && g.claim.is === "free") continue;
    // Plan again immediately if the plan found no host, or chose one that is not ready.
    const planned = g.vacancy?.planned?.host;
    if (g.vacancy !== undefined && (planned === null || (planned === host && excludes(is)))) discardPlan(g.vacancy);
    context.touch(g);
  }
}

export function onRecordsHeld(
  context: ControllerContext,
  { guests }: Extract<HostEvent, { kind: "records-held" }>,
): void {
  for (const { guest, version, home, hasLocalDisk } of guests) {
    if (hasLocalDisk === true) context.here.localGuests.add(guest);
    else context.here.localGuests.delete(guest);
    if (home === undefined) context.here.homes.delete(guest);
    else context.here.homes.set(guest, home);
    const g = context.all.get(guest);
    const wasWaiting = g !== undefined && lacksRecord(context, g);
    if (version === undefined) context.here.heldRecords.delete(guest);
    else context.here.heldRecords.set(guest, version);
    if (wasWaiting && !lacksRecord(context, g)) retryClaim(context, g);
  }
}

/** A claim was given up before any fence. On this note, the agent requests the record or reports an obstacle. */
export function onRecordMissing(context: ControllerContext, g: GuestState, value: RegisterValue | undefined): void {
  learnVersion(g, value);
  // The record may have arrived while the register was being read.
  if (!lacksRecord(context, g)) {
    retryClaim(context, g);
    return;
  }
  const text = `${g.guest} is not taken over yet: its last state record has not reached this host`;
  context.outbox.log({ level: "warning", code: "RECORD_MISSING", guest: g.guest, text });
}

function retryClaim(context: ControllerContext, g: GuestState): void {
  allowProposal(g);
  retrySilenceCheck(g);
  context.touch(g);
}

/** Whether the register, as last read, names a newer state record than this host would start the guest from. */
function lacksRecord({ here }: ControllerContext, g: GuestState): boolean {
  const held = here.heldRecords.get(g.guest);
  return held !== undefined && !isRecordCurrent(held, g.knownVersion);
}

export function excludes(obstacle: StartObstacle | undefined): obstacle is StartObstacle {
  return !isReadyTo("place", obstacle);
}

export function obstacleOn({ here }: ControllerContext, host: HostId, guest: GuestId): StartObstacle | undefined {
  return here.obstacles.get(host)?.get(guest);
}

/** Why this host does not claim the guest. A copy that is already here needs no start. */
export function ownObstacle(context: ControllerContext, g: GuestState): string | undefined {
  return isActive(g) ? undefined : obstacleOn(context, context.self, g.guest)?.why;
}

export function obstaclesOf({ here }: ControllerContext, guest: GuestId): PlacementGuest["obstacles"] {
  let found: Record<HostId, StartObstacle> | undefined;
  for (const [host, byGuest] of here.obstacles) {
    const obstacle = byGuest.get(guest);
    if (!excludes(obstacle)) continue;
    found ??= {};
    found[host] = obstacle;
  }
  return found;
}
