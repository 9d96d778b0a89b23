import type { HostEvent } from "../../base/events.ts";
import type { Action, FeedGuest } from "../../base/ready.ts";
import type { Now } from "../../base/time.ts";
import type { ProcessState } from "./process.ts";

/** After this many consecutive failures without an observed change, the process counts as stuck. */
export const failuresBeforeAlarm = 5;
/** Retry interval for a suspend or destroy that had no effect or has failed many times. */
export const forceRetryMs = 1_000;
/** Retry interval while the hypervisor is down, so that it is not called hundreds of times a second. */
const hypervisorDownRetryMs = 200;

interface Fields {
  /** The action in progress. Only a forced suspend or destroy may overtake it. */
  action: Action | undefined;
  actionSinceMs: number;
  /** An action has ended, and no other begins until an observation shows its effect. */
  awaitsObservation: boolean;
  /** The forced action that was issued, and when (boot time) to repeat it. */
  forced: { readonly kind: "suspend" | "destroy"; readonly againMs: number } | undefined;
  /** When (boot time) the forced action was first issued to a hypervisor that has been up since. */
  forcedSinceMs: number;
  resumeInFlight: boolean;
  /** The id of the resume in flight, if no other can be. If that resume never began, none is in flight. */
  onlyResume: number | undefined;
  /** The copy has executed, or was found here, so it has memory that can become stale. */
  hasRun: boolean;
  /** The number of consecutive suspends, resumes and destroys that failed without an observed change. */
  failures: number;
  /** When the last action failed (boot time). */
  failedMs: number;
}

export type ActionState = Readonly<Fields>;

export const initialAction: ActionState = {
  action: undefined,
  actionSinceMs: 0,
  awaitsObservation: false,
  forced: undefined,
  forcedSinceMs: Number.POSITIVE_INFINITY,
  resumeInFlight: false,
  onlyResume: undefined,
  hasRun: false,
  failures: 0,
  failedMs: Number.NEGATIVE_INFINITY,
};

export function trackAction(g: Fields, action: Action, now: Now): void {
  g.action = action;
  g.actionSinceMs = now.bootMs;
  g.forced = undefined;
  if (action.kind !== "resume") return;
  g.onlyResume = g.resumeInFlight ? undefined : action.id;
  g.resumeInFlight = true;
}

/**
 * Returns true if the process counts as stuck from now on. Resumes that hang count no further, because they may only be
 * waiting for the storage, and many failures end the guest.
 */
export function abandonAction(g: Fields): boolean {
  const isStuck = g.action?.kind === "resume" && g.failures < failuresBeforeAlarm;
  if (isStuck) g.failures = failuresBeforeAlarm;
  g.action = undefined;
  return isStuck;
}

export function trackForced(g: Fields, kind: "suspend" | "destroy", againMs: number): void {
  if (g.forced?.kind !== kind) g.forcedSinceMs = Number.POSITIVE_INFINITY;
  g.forced = { kind, againMs };
}

/** Called whenever a forced action is issued. Returns true if the process counts as stuck from now on. */
export function timeForced(g: Fields, hypervisorUp: boolean, timeoutMs: number, now: Now): boolean {
  g.forcedSinceMs = hypervisorUp ? Math.min(g.forcedSinceMs, now.bootMs) : Number.POSITIVE_INFINITY;
  if (now.bootMs - g.forcedSinceMs < timeoutMs || g.failures >= failuresBeforeAlarm) return false;
  g.failures = failuresBeforeAlarm;
  g.forcedSinceMs = now.bootMs;
  return true;
}

export function abandonForced(g: Fields): void {
  g.forced = undefined;
}

/**
 * Returns true if the result is that of the action in progress. Failures while the hypervisor is down, and actions that
 * never began, do not count against the guest's process.
 */
export function endAction(
  g: Fields,
  { act: action, outcome }: Extract<HostEvent, { kind: "act-done" }>,
  hypervisorUp: boolean,
  now: Now,
): boolean {
  const onProcess = action.kind === "suspend" || action.kind === "resume" || action.kind === "destroy";
  if (onProcess && outcome !== "too-late") g.failures = outcome === "failed" && hypervisorUp ? g.failures + 1 : 0;
  if (outcome === "too-late" && g.onlyResume === action.id) g.resumeInFlight = false;
  if (g.forced?.kind === action.kind && outcome === "failed")
    g.forced = { ...g.forced, againMs: now.bootMs + failedRetryMs(g, hypervisorUp) };
  if (g.action?.id !== action.id) return false;
  g.action = undefined;
  // A disk fence does not change the guest's state, so no observation is needed.
  g.awaitsObservation = action.kind !== "fence-disk";
  if (outcome !== "done") g.failedMs = now.bootMs;
  return true;
}

function failedRetryMs({ failures }: Fields, hypervisorUp: boolean): number {
  if (!hypervisorUp) return hypervisorDownRetryMs;
  return failures < failuresBeforeAlarm ? 0 : forceRetryMs;
}

export function skipFailureDelay(g: Fields): void {
  g.failedMs = Number.NEGATIVE_INFINITY;
}

export function requireObservation(g: Fields): void {
  g.awaitsObservation = true;
}

/** Called after an observation. A guest that is observed running or gone has no resume left in flight. */
export function settleActions(g: Fields & ProcessState, hasChanged: boolean): void {
  if (hasChanged) g.failures = 0;
  if (g.observed?.unknownReason !== undefined) {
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

/** A resume of the previous agent run may still take effect. */
export function restoreResume(g: Fields, { resumeInFlight }: FeedGuest): void {
  g.resumeInFlight = resumeInFlight;
}
