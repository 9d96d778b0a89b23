/**
 * Issues the actions for one guest, one at a time. Each is followed by an observation, because the state machine trusts
 * observations and not results. Only a forced suspend or destroy may overtake a hung action.
 */
import type { HostEvent } from "../events.ts";
import { after, type Now } from "../time.ts";
import type { HostId } from "../types.ts";
import type { ControllerContext } from "./context.ts";
import { isFrozen } from "./frozen.ts";
import { effectivePromise, type GuestState, isUnknown } from "./state.ts";

/** Timeout of an action: ten times the duration of a slow start. */
const actionTimeoutMs = 60_000;
const shutdownDefaultMs = 60_000;
/** Latest start of a resume after its decision when no lease bounds it (gossip mode with `on_isolated: run`). */
const resumeBeginMs = 5_000;
/** Delay after a failed action; it doubles with each further failure. */
const failedPauseMs = 500;
const failedPauseMaxMs = 4_000;
/** After this many consecutive failures without an observed change, the process counts as stuck. */
export const failuresBeforeAlarm = 5;
/** Retry interval for a suspend or destroy that had no effect or has failed many times. */
const forceRetryMs = 1_000;
/** Retry interval while the hypervisor is down, so that it is not called hundreds of times a second. */
const hypervisorDownRetryMs = 200;

export function shutdownMsOf(g: GuestState): number {
  return effectivePromise(g)?.shutdownMs ?? shutdownDefaultMs;
}

/** A migration has no timeout, because it may copy disks. */
function timeoutMsOf(g: GuestState): number {
  if (g.action?.kind === "move") return Number.POSITIVE_INFINITY;
  return g.action?.kind === "shutdown" ? Math.max(actionTimeoutMs, shutdownMsOf(g)) : actionTimeoutMs;
}

export function canBeginAction(context: ControllerContext, g: GuestState, now: Now): boolean {
  if (g.action !== undefined && now.bootMs - g.actionSinceMs >= timeoutMsOf(g)) g.action = undefined;
  const retryAtMs = g.failedMs + Math.min(failedPauseMaxMs, failedPauseMs * 2 ** Math.max(0, g.failures - 1));
  if (now.bootMs < retryAtMs) context.wakeGuest(g, retryAtMs);
  return g.action === undefined && !g.awaitsObservation && now.bootMs >= retryAtMs && !isFrozen(context, g);
}

/** Begins an action that is not forced. The caller has checked {@link canBeginAction}. */
export function beginAction(
  context: ControllerContext,
  g: GuestState,
  action:
    | { readonly kind: "start-paused" | "shutdown" | "resume"; readonly why: string; readonly restores?: true }
    | { readonly kind: "fence-disk"; readonly why: string; readonly host: HostId; readonly inc: number }
    | {
        readonly kind: "move";
        readonly why: string;
        readonly to: HostId;
        readonly pausedByHand: boolean;
        readonly liveOnly?: true;
      },
  now: Now,
): void {
  const notAfter = context.holder.isLeased(now) ? (context.holder.validUntil ?? now) : after(now, resumeBeginMs);
  const { guest } = g;
  const { kind } = action;
  if (kind === "fence-disk" || kind === "move") g.action = context.outbox.addAction({ ...action, guest });
  else if (kind === "resume") g.action = context.outbox.addAction({ ...action, kind, guest, notAfter });
  else g.action = context.outbox.addAction({ ...action, kind, guest });
  g.actionSinceMs = now.bootMs;
  g.forced = undefined;
  if (kind === "resume") {
    g.onlyResume = g.resumeInFlight ? undefined : g.action.id;
    g.resumeInFlight = true;
  }
  if (kind === "resume" || kind === "start-paused") context.feedChanged();
  context.wakeGuest(g, now.bootMs + timeoutMsOf(g));
}

/**
 * Suspends or destroys the guest even if another action is in progress, and repeats that until it takes effect. A
 * frozen guest is destroyed by the dead-man.
 */
export function force(
  context: ControllerContext,
  g: GuestState,
  kind: "suspend" | "destroy",
  why: string,
  now: Now,
): void {
  const { forced } = g;
  if (isFrozen(context, g)) {
    if (kind === "suspend" || forced?.kind === "destroy") return;
    g.forced = { kind, againMs: now.bootMs };
    context.feedChanged();
    return;
  }
  const isAlreadyForced = forced?.kind === kind || (forced?.kind === "destroy" && kind === "suspend");
  if (forced !== undefined && isAlreadyForced && now.bootMs < forced.againMs) {
    context.wakeGuest(g, forced.againMs);
    return;
  }
  g.forced = { kind, againMs: now.bootMs + forceRetryMs };
  if (kind === "suspend") g.runs.suspendedMs = now.bootMs;
  context.outbox.addAction({ kind, guest: g.guest, why });
  context.wakeGuest(g, now.bootMs + forceRetryMs);
}

/** Failures while the hypervisor is down, and actions that never began, do not count against the guest's process. */
export function onActionDone(
  g: GuestState,
  { act: action, outcome, reason, awaits, lockedDisk }: Extract<HostEvent, { kind: "act-done" }>,
  hypervisorUp: boolean,
  now: Now,
): void {
  const onProcess = action.kind === "suspend" || action.kind === "resume" || action.kind === "destroy";
  if (onProcess && outcome !== "too-late") g.failures = outcome === "failed" && hypervisorUp ? g.failures + 1 : 0;
  // The suspend may have hung for a long time while the guest kept running.
  if (action.kind === "suspend") g.runs.suspendedMs = now.bootMs;
  if (outcome === "too-late" && g.onlyResume === action.id) g.resumeInFlight = false;
  if (g.forced?.kind === action.kind && outcome === "failed")
    g.forced = { ...g.forced, againMs: now.bootMs + failedRetryMs(g, hypervisorUp) };
  if (g.action?.id !== action.id) return;
  g.action = undefined;
  // A disk fence does not change the guest's state, so no observation is needed.
  g.awaitsObservation = action.kind !== "fence-disk";
  if (outcome !== "done") g.failedMs = now.bootMs;
  if (action.kind === "fence-disk" && outcome === "done") return;
  if (action.kind !== "start-paused" && action.kind !== "fence-disk") return;
  // Some hypervisors start a guest running, and it is suspended right after.
  if (action.kind === "start-paused") g.runs.suspendedMs = now.bootMs;
  g.awaits = awaits;
  g.lockedDisk = lockedDisk;
  if (awaits !== undefined) {
    g.startProblem = undefined;
    return;
  }
  g.startFailures = outcome === "failed" ? g.startFailures + 1 : 0;
  g.startProblem = outcome === "failed" ? (reason ?? "no reason given").replaceAll(/\s+/g, " ") : undefined;
}

function failedRetryMs({ failures }: GuestState, hypervisorUp: boolean): number {
  if (!hypervisorUp) return hypervisorDownRetryMs;
  return failures < failuresBeforeAlarm ? 0 : forceRetryMs;
}

/** A guest that is observed running or gone has no resume left in flight. */
export function onObservation(g: GuestState): void {
  if (isUnknown(g)) {
    // The guest may have executed, and a resume may still take effect.
    g.hasRun = true;
    g.awaitsObservation = false;
    return;
  }
  const state = g.observed?.state ?? "off";
  const found = state === "paused" && g.action === undefined && !g.awaitsObservation;
  g.hasRun = state === "running" || (state === "paused" && (g.hasRun || found));
  g.awaitsObservation = false;
  if (state === "running" || (state === "off" && g.action === undefined)) g.resumeInFlight = false;
  if (g.forced?.kind === "suspend" && state !== "running") g.forced = undefined;
  if (g.forced?.kind === "destroy" && state === "off") g.forced = undefined;
}
