/**
 * Ordering acts for one guest. One at a time, and after each a look at what it did: the machine believes observations,
 * not results. Only force (suspend, destroy) may overtake an act that hangs.
 */
import type { HostEvent } from "../events.ts";
import { after, type Now } from "../time.ts";
import type { HostId } from "../types.ts";
import type { ControllerContext } from "./context.ts";
import { isFrozen } from "./frozen.ts";
import { effectivePromise, type GuestState, isUnknown } from "./state.ts";

/** An act that neither ended nor failed for this long is given up: ten times a slow start. */
const actLimitMs = 60_000;
/** @default see `PromisedGuest.shutdownMs` */
const shutdownDefaultMs = 60_000;
/** In gossip mode with `run` no lease ends; a resume must still be begun soon after it was decided. */
const resumeBeginMs = 5_000;
/** After a failed act the next one waits this long, and twice as long after each further one. */
const failedPauseMs = 500;
/** The pause grows no further than this. */
const failedPauseMaxMs = 4_000;
/** So many failures in a row and no change to be seen: the process does not answer, and a person must look. */
export const failuresBeforeAlarm = 5;
/** A suspend or destroy that showed no effect, or has failed many times, is repeated after this long. */
const forceAgainMs = 1_000;
/** One that failed because the hypervisor is away is repeated after this long: the hypervisor must not be asked hundreds of times a second. */
const awayAgainMs = 200;

/** How long the guest may take to shut down by itself, ms. */
export function shutdownMsOf(g: GuestState): number {
  return effectivePromise(g)?.shutdownMs ?? shutdownDefaultMs;
}

/** A shutdown lasts as long as the guest may take for it, a move as long as its disks need. */
function limitMsOf(g: GuestState): number {
  if (g.act?.kind === "move") return Number.POSITIVE_INFINITY;
  return g.act?.kind === "shutdown" ? Math.max(actLimitMs, shutdownMsOf(g)) : actLimitMs;
}

/** Whether something gentle may be begun now. */
export function isFree(context: ControllerContext, g: GuestState, now: Now): boolean {
  if (g.act !== undefined && now.bootMs - g.actSinceMs >= limitMsOf(g)) g.act = undefined;
  const againMs = g.failedMs + Math.min(failedPauseMaxMs, failedPauseMs * 2 ** Math.max(0, g.failures - 1));
  if (now.bootMs < againMs) context.wakeGuest(g, againMs);
  return g.act === undefined && !g.awaitsObservation && now.bootMs >= againMs && !isFrozen(context, g);
}

/** Begins an act that waits its turn. */
export function beginAction(
  context: ControllerContext,
  g: GuestState,
  act:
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
  const { kind } = act;
  if (kind === "fence-disk" || kind === "move") g.act = context.outbox.act({ ...act, guest });
  else if (kind === "resume") g.act = context.outbox.act({ ...act, kind, guest, notAfter });
  else g.act = context.outbox.act({ ...act, kind, guest });
  g.actSinceMs = now.bootMs;
  g.forced = undefined;
  if (kind === "resume") {
    g.onlyResume = g.resumeInFlight ? undefined : g.act.id;
    g.resumeInFlight = true;
  }
  if (kind === "resume" || kind === "start-paused") context.feedChanged();
  context.wakeGuest(g, now.bootMs + limitMsOf(g));
}

/** Suspends or destroys whatever else is under way; repeated while it shows no effect. A frozen guest is destroyed by the dead-man. */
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
  const stands = forced?.kind === kind || (forced?.kind === "destroy" && kind === "suspend");
  if (forced !== undefined && stands && now.bootMs < forced.againMs) {
    context.wakeGuest(g, forced.againMs);
    return;
  }
  g.forced = { kind, againMs: now.bootMs + forceAgainMs };
  if (kind === "suspend") g.runs.suspendedMs = now.bootMs;
  context.outbox.act({ kind, guest: g.guest, why });
  context.wakeGuest(g, now.bootMs + forceAgainMs);
}

/** An act ended. Without a hypervisor everything fails, and nothing is learnt of the process; nor from what was not begun. */
export function onActionDone(
  g: GuestState,
  { act, outcome, reason, awaits, lockedDisk }: Extract<HostEvent, { kind: "act-done" }>,
  hypervisorUp: boolean,
  now: Now,
): void {
  const onProcess = act.kind === "suspend" || act.kind === "resume" || act.kind === "destroy";
  if (onProcess && outcome !== "too-late") g.failures = outcome === "failed" && hypervisorUp ? g.failures + 1 : 0;
  // It may have hung for long, and the guest ran meanwhile.
  if (act.kind === "suspend") g.runs.suspendedMs = now.bootMs;
  if (outcome === "too-late" && g.onlyResume === act.id) g.resumeInFlight = false;
  if (g.forced?.kind === act.kind && outcome === "failed")
    g.forced = { ...g.forced, againMs: now.bootMs + failedAgainMs(g, hypervisorUp) };
  if (g.act?.id !== act.id) return;
  g.act = undefined;
  // What is done about its disks changes nothing of the guest.
  g.awaitsObservation = act.kind !== "fence-disk";
  if (outcome !== "done") g.failedMs = now.bootMs;
  if (act.kind === "fence-disk" && outcome === "done") return;
  if (act.kind !== "start-paused" && act.kind !== "fence-disk") return;
  // Some hypervisors start a guest running, and it is suspended right after.
  if (act.kind === "start-paused") g.runs.suspendedMs = now.bootMs;
  g.awaits = awaits;
  g.lockedDisk = lockedDisk;
  if (awaits !== undefined) {
    g.startProblem = undefined;
    return;
  }
  g.startFailures = outcome === "failed" ? g.startFailures + 1 : 0;
  g.startProblem = outcome === "failed" ? (reason ?? "no reason given").replaceAll(/\s+/g, " ") : undefined;
}

/** Failed for a moment: again at once. Failed again and again: no faster than force that shows no effect. */
function failedAgainMs({ failures }: GuestState, hypervisorUp: boolean): number {
  if (!hypervisorUp) return awayAgainMs;
  return failures < failuresBeforeAlarm ? 0 : forceAgainMs;
}

/** A new observation: what was awaited has been seen. A guest seen running, or gone, has no resume that could still land. */
export function onObservation(g: GuestState): void {
  if (isUnknown(g)) {
    // It may have executed, and a resume may still land.
    g.hasRun = true;
    g.awaitsObservation = false;
    return;
  }
  const state = g.observed?.state ?? "off";
  const found = state === "paused" && g.act === undefined && !g.awaitsObservation;
  g.hasRun = state === "running" || (state === "paused" && (g.hasRun || found));
  g.awaitsObservation = false;
  if (state === "running" || (state === "off" && g.act === undefined)) g.resumeInFlight = false;
  if (g.forced?.kind === "suspend" && state !== "running") g.forced = undefined;
  if (g.forced?.kind === "destroy" && state === "off") g.forced = undefined;
}
