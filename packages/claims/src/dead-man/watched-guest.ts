/** What the dead-man knows of one guest that must stop, and what it does with it next. */
import type { FeedGuest } from "../ready.ts";
import type { Rules } from "../rules.ts";
import type { ProcessIdentity } from "../types.ts";
import type { DeadManCall, DeadManObservation } from "./boundary.ts";

/** A suspend that has not returned by then hangs at the storage. @default 250 ms: eighty times its usual time, and half of K1 */
export const severMs = 250;

/** What is kept of one guest while the deadline is passed. */
export interface Watched {
  readonly guest: FeedGuest;
  /** Boot-time moment from which its `on_isolated` counts: the deadline, or when the dead-man first had to watch it. */
  readonly sinceMs: number;
  /** From which K1 and K count: the same, or when it was last seen clean. */
  unstoppedMs: number;
  state: DeadManObservation["state"] | undefined;
  process: ProcessIdentity | undefined;
  kernelStorage: boolean;
  /** The call that is under way for it. */
  call: DeadManCall | undefined;
  /** A suspend was ordered at an earlier poll: the next step is the kill. */
  suspendAsked: boolean;
  /** Boot-time moment at which its suspend returned; undefined while requests may be under way. */
  drainedMs: number | undefined;
  letGo: boolean;
  /** It gets one attempt; then it is killed. */
  freezeTried: boolean;
  /** That it holds its disks was told. */
  heldTold: boolean;
  /** That this process was killed was told. */
  killTold: boolean;
  /** It was killed while requests were under way that outlive it. */
  writesOn: boolean;
}

/** A guest of which nothing is known yet. */
export function newlyWatched(guest: FeedGuest, sinceMs: number): Watched {
  return {
    guest,
    sinceMs,
    unstoppedMs: sinceMs,
    state: undefined,
    process: guest.process,
    kernelStorage: false,
    call: undefined,
    suspendAsked: false,
    drainedMs: undefined,
    letGo: false,
    freezeTried: false,
    heldTold: false,
    killTold: false,
    writesOn: false,
  };
}

/** What the next poll has to do with a guest. */
export type Step =
  /** `clean`: nothing of it can reach a disk, and other hosts can use them. */
  | { readonly kind: "clean" }
  /** As clean, but its disks are locked: policy would rather wait than lose its memory. */
  | { readonly kind: "held" }
  | { readonly kind: "stop"; readonly sever: boolean }
  | { readonly kind: "freeze" }
  | { readonly kind: "kill"; readonly why: string }
  /** Killed, and what it had under way goes on: only a reset of the host ends that. */
  | { readonly kind: "writes-on" };

/**
 * How late a guest is with its stop. Once nothing of it is under way it can harm no data, and has the time anew to let go of its disks: also
 * where the dead-man itself came late.
 */
export function lateMs(w: Watched, rules: Rules, nowMs: number): number {
  const harmlessMs = isHarmless(w, rules) ? (w.drainedMs ?? 0) : 0;
  return nowMs - Math.max(w.unstoppedMs, harmlessMs);
}

/** It executes nothing, will not, and has nothing under way. */
function isHarmless(w: Watched, rules: Rules): boolean {
  const drained = rules.isDrained(w.drainedMs !== undefined, w.state);
  return drained && w.state !== undefined && rules.isStopped(w.guest, w.state);
}

/** Decides the step of one guest. */
export function nextStep(w: Watched, rules: Rules, nowMs: number, { killMs }: { readonly killMs: number }): Step {
  if (w.state === "off") return { kind: w.writesOn ? "writes-on" : "clean" };
  const late = lateMs(w, rules, nowMs);
  const drained = rules.isDrained(w.drainedMs !== undefined, w.state);
  const overdue = late >= killMs && w.suspendAsked && rules.killsUnconfirmed();
  const stop: Step = { kind: "stop", sever: !drained && late >= severMs };
  // Suspended first: what a killed process has under way may still reach the disk.
  if (mustGoDown(w.guest, nowMs - w.sinceMs))
    return drained || overdue ? { kind: "kill", why: "policy says down" } : stop;
  const stopped = isHarmless(w, rules);
  if (stopped && (w.letGo || !rules.letsGoOfDisks())) return { kind: "clean" };
  if (stopped && overdue && w.guest.onIsolated.kind === "hold") return { kind: "held" };
  if (!overdue) return stop;
  const freezes = !w.freezeTried && rules.freezes(w.guest.owned === true);
  return freezes ? { kind: "freeze" } : { kind: "kill", why: whyKilled(stopped, drained) };
}

/** It runs again, or it is another process: what was known of its stop says nothing any more. */
export function forgetStop(w: Watched): void {
  w.drainedMs = undefined;
  w.letGo = false;
}

/** `on_isolated: down`, and `pause_then_down` after its time. */
export function mustGoDown({ onIsolated }: FeedGuest, lateMs: number): boolean {
  if (onIsolated.kind === "down") return true;
  return onIsolated.kind === "pause-then-down" && lateMs >= onIsolated.afterMs;
}

function whyKilled(stopped: boolean, drained: boolean): string {
  if (stopped) return "paused, but it did not release its disks";
  if (drained) return "paused, but not confirmed to stay paused";
  return "not confirmed stopped in time, and its storage connections were cut";
}
