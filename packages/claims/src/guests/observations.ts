import type { HostEvent } from "../base/events.ts";
import type { Now } from "../base/time.ts";
import type { GuestId, GuestObservation } from "../base/types.ts";
import { onMoveDone } from "../move/departure.ts";
import { alarmStuck, onActionDone } from "./actions.ts";
import { setClaim } from "./claim-change.ts";
import { noteRenamedStart } from "./claiming/renamed-copies.ts";
import { type ControllerContext, stateOf } from "./context.ts";
import { onDiskFenced } from "./running/disk-fence.ts";
import { noteAwaits, noteRun } from "./running/runs.ts";
import { failuresBeforeAlarm, settleActions } from "./state/action.ts";
import { free } from "./state/claim.ts";
import { cancelStopping } from "./state/departure.ts";
import { forgetFeedEntry, observe } from "./state/process.ts";
import { discardRun } from "./state/runs.ts";
import { type GuestState, isSeenExecuting, isUnknown } from "./state.ts";

export function applyObservations(context: ControllerContext, observed: readonly GuestObservation[], now: Now): void {
  const seen = new Set<GuestId>();
  for (const observation of observed) {
    const { guest, state, autostart } = observation;
    if (state === "off" && autostart !== true && !context.all.has(guest)) continue;
    seen.add(guest);
    const g = stateOf(context, guest);
    applyObservation(context, g, observation.isShuttingDown ? whileEnding(g, observation) : observation, now);
  }
  for (const g of context.all.values())
    if (!seen.has(g.guest) && (g.observed !== undefined || g.awaitsObservation || g.resumeInFlight))
      applyObservation(context, g, undefined, now);
  context.here.observedOnce = true;
}

/**
 * libvirt reports a domain as shutting down while it destroys it. A paused copy does not execute meanwhile, and must not
 * be advertised as a second running one. A copy that was executing still counts as executing.
 */
function whileEnding(g: GuestState, seen: GuestObservation): GuestObservation {
  const isSamePaused = g.observed?.state === "paused" && g.observed.process?.pid === seen.process?.pid;
  if (isSamePaused && g.forced?.kind === "destroy") return { ...seen, state: "paused" };
  const { isShuttingDown: _, ...executing } = seen;
  return isSeenExecuting(g) ? executing : seen;
}

function applyObservation(
  context: ControllerContext,
  g: GuestState,
  observation: GuestObservation | undefined,
  now: Now,
): void {
  noteRun(context, g, observation, now);
  noteRenamedStart(context, g, observation, now);
  const changed = observe(g, observation);
  if (
    !changed &&
    !g.awaitsObservation &&
    g.forced === undefined &&
    !g.resumeInFlight &&
    observation?.autostart !== true
  )
    return;
  const inFlight = g.resumeInFlight;
  settleActions(g, changed);
  if (changed || inFlight !== g.resumeInFlight) context.feedChanged();
  if (changed) context.advertChanged(g);
  if (g.observed === undefined) {
    if (g.claim.is === "adopting") cancelStopping(g);
    if (g.claim.is === "lost" || g.claim.is === "adopting") setClaim(context, g, free);
    forgetFeedEntry(g);
  }
  if (observation?.autostart === true && g.promise !== undefined && !isUnknown(g))
    context.outbox.addAction({
      kind: "clear-autostart",
      guest: g.guest,
      why: "only Berth may start a guest of the fleet",
    });
  context.touch(g);
}

export function applyActionResult(
  context: ControllerContext,
  done: Extract<HostEvent, { kind: "act-done" }>,
  now: Now,
): void {
  const { act: action, outcome, reason } = done;
  const g = stateOf(context, action.guest);
  const inFlight = g.resumeInFlight;
  const before = g.awaits;
  const isFailedStart = action.kind === "start-paused" && outcome === "failed" && g.action?.id === action.id;
  if (isFailedStart && !context.rules.countsFailedStartAsRun()) discardRun(g.runs);
  onActionDone(g, done, context.here.hypervisorUp, now);
  context.touch(g);
  if (action.kind === "move") {
    onMoveDone(context, g, done, now);
    return;
  }
  if (action.kind === "fence-disk") {
    onDiskFenced(context, g, done, now);
    return;
  }
  if (done.awaits !== undefined) {
    if (done.awaits !== before) noteAwaits(context, g, done.awaits);
    return;
  }
  if (inFlight !== g.resumeInFlight) context.feedChanged();
  if (outcome === "failed" && g.failures === failuresBeforeAlarm)
    alarmStuck(context, g, `${action.kind} failed ${failuresBeforeAlarm} times`);
  if (outcome === "done") return;
  const text = `${action.kind} failed${reason === undefined ? "" : `: ${reason}`}`;
  context.outbox.log({ level: "warning", code: "ACT_FAILED", guest: action.guest, text });
}
