/**
 * Issues the actions for one guest, one at a time. Each is followed by an observation, because the state machine trusts
 * observations and not results. Only a forced suspend or destroy may overtake a hung action.
 */
import type { HostEvent } from "../base/events.ts";
import type { Action } from "../base/ready.ts";
import { usualShutdownMs } from "../base/shutdown-time.ts";
import { after, holderRemainingMs, type Now } from "../base/time.ts";
import type { HostId } from "../base/types.ts";
import type { ControllerContext } from "./context.ts";
import { isFrozen } from "./running/frozen.ts";
import { abandonAction, endAction, forceRetryMs, timeForced, trackAction, trackForced } from "./state/action.ts";
import { noteWrites } from "./state/departure.ts";
import { expectSuspend, noteSuspended } from "./state/runs.ts";
import { noteStartResult } from "./state/start.ts";
import { effectivePromise, type GuestState } from "./state.ts";

/** Timeout of an action: ten times the duration of a slow start. */
const actionTimeoutMs = 60_000;
/** The agent reports a start as failed after this time, although the hypervisor may still complete it. */
const startTimeoutMs = 55_000;
/** Latest start of a resume after its decision when no lease bounds it (gossip mode with `on_isolated: run`). */
const resumeBeginMs = 5_000;
/** Delay after a failed action; it doubles with each further failure. */
const failedPauseMs = 500;
const failedPauseMaxMs = 4_000;

export function shutdownMsOf(g: GuestState): number {
  return effectivePromise(g)?.shutdownMs ?? usualShutdownMs;
}

/** A migration has no timeout, because it may copy disks. */
function timeoutMsOf(g: GuestState): number {
  if (g.action?.kind === "move") return Number.POSITIVE_INFINITY;
  return g.action?.kind === "shutdown" ? Math.max(actionTimeoutMs, shutdownMsOf(g)) : actionTimeoutMs;
}

export function canBeginAction(context: ControllerContext, g: GuestState, now: Now): boolean {
  if (g.action !== undefined && now.bootMs - g.actionSinceMs >= timeoutMsOf(g)) {
    if (g.action.kind === "start-paused") noteStartEnded(g, true, now);
    if (abandonAction(g)) alarmStuck(context, g, `resume did not return within ${actionTimeoutMs / 1_000} s`);
  }
  const retryAtMs = g.failedMs + Math.min(failedPauseMaxMs, failedPauseMs * 2 ** Math.max(0, g.failures - 1));
  if (now.bootMs < retryAtMs) context.wakeGuest(g, retryAtMs);
  return g.action === undefined && !g.awaitsObservation && now.bootMs >= retryAtMs && !isFrozen(context, g);
}

/** No other host may have the guest while its process exists. Only an operator or a host reset can resolve that. */
export function alarmStuck({ outbox }: ControllerContext, { guest }: GuestState, symptom: string): void {
  const text = `${guest} is not responding: ${symptom}; its process may be stuck in the kernel`;
  outbox.log({ level: "alarm", code: "GUEST_STUCK", guest, text });
}

/** Begins an action that is not forced. The caller has checked {@link canBeginAction}. */
export function beginAction(
  context: ControllerContext,
  g: GuestState,
  action:
    | { readonly kind: "start-paused" | "shutdown" | "resume"; readonly why: string; readonly restores?: true }
    | Omit<Extract<Action, { kind: "fence-disk" }>, "id" | "guest">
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
  const { outbox } = context;
  if (kind === "fence-disk" || kind === "move") trackAction(g, outbox.addAction({ ...action, guest }), now);
  else if (kind === "resume") trackAction(g, outbox.addAction({ ...action, kind, guest, notAfter }), now);
  else trackAction(g, outbox.addAction({ ...action, kind, guest }), now);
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
    trackForced(g, kind, now.bootMs);
    context.feedChanged();
    return;
  }
  const waitMs = kind === "destroy" ? deadManTurnMs(context, g, now) : 0;
  if (waitMs > 0) {
    if (g.observed?.state === "running") force(context, g, "suspend", why, now);
    context.wakeGuest(g, now.bootMs + waitMs);
    return;
  }
  const isAlreadyForced = forced?.kind === kind || (forced?.kind === "destroy" && kind === "suspend");
  if (forced !== undefined && isAlreadyForced && now.bootMs < forced.againMs) {
    context.wakeGuest(g, forced.againMs);
    return;
  }
  trackForced(g, kind, now.bootMs + forceRetryMs);
  if (timeForced(g, context.here.hypervisorUp, actionTimeoutMs, now))
    alarmStuck(context, g, `${kind} had no effect within ${actionTimeoutMs / 1_000} s`);
  if (kind === "suspend") noteSuspended(g.runs, now);
  context.outbox.addAction({ kind, guest: g.guest, why });
  context.wakeGuest(g, now.bootMs + forceRetryMs);
}

/**
 * Returns how much is left of the time K after the lease has expired, in which the agent destroys nothing. The
 * dead-man's suspend would wait behind the destroy, and if it does not return, the watchdog device may reset the host.
 */
function deadManTurnMs({ holder, here }: ControllerContext, g: GuestState, now: Now): number {
  const { validUntil } = holder;
  if (validUntil === undefined || holder.isLeased(now) || effectivePromise(g)?.onIsolated.kind === "run") return 0;
  return here.deadManTimes.stopMs + Math.min(0, holderRemainingMs(validUntil, now));
}

export function onActionDone(
  g: GuestState,
  done: Extract<HostEvent, { kind: "act-done" }>,
  hypervisorUp: boolean,
  now: Now,
): void {
  const { kind } = done.act;
  // The suspend may have hung for a long time while the guest kept running.
  if (kind === "suspend") noteSuspended(g.runs, now);
  if (kind === "start-paused") {
    const isLate = g.action?.id !== done.act.id || now.bootMs - g.actionSinceMs >= startTimeoutMs;
    noteStartEnded(g, isLate && done.outcome !== "done", now);
  }
  if (done.writtenBytes !== undefined) noteWrites(g, done.writtenBytes, now);
  if (!endAction(g, done, hypervisorUp, now)) return;
  if (kind === "start-paused" || (kind === "fence-disk" && done.outcome !== "done")) noteStartResult(g, done);
}

/**
 * Some hypervisors start a guest running, and it is suspended right after. A start that has timed out can still do
 * that, and the guest would stay paused forever if the pause were taken for an operator's.
 */
function noteStartEnded({ runs }: GuestState, hasTimedOut: boolean, now: Now): void {
  if (hasTimedOut) expectSuspend(runs, now.bootMs + actionTimeoutMs);
  else noteSuspended(runs, now);
}
