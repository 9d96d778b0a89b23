import type { DeadManCall, DeadManObservation } from "../base/dead-man-types.ts";
import type { StoragePath } from "../base/holdback-types.ts";
import type { FeedGuest } from "../base/ready.ts";
import type { ProcessIdentity } from "../base/types.ts";
import type { Rules } from "../rules/rules.ts";

/** A slower suspend is hung at the storage. @default 250 ms: eighty times its usual duration, and half of K1 */
export const severMs = 250;

/** The state of one guest while the lease is expired. */
export interface Watched {
  readonly guest: FeedGuest;
  /** When `on_isolated` starts to count (boot time): the deadline, or when the guest first had to be watched. */
  readonly sinceMs: number;
  /** The time from which K1 and K count: `sinceMs`, or when the guest was last observed fully stopped. */
  unstoppedMs: number;
  state: DeadManObservation["state"] | undefined;
  process: ProcessIdentity | undefined;
  kernelStorage: boolean;
  storagePaths: readonly StoragePath[] | undefined;
  call: DeadManCall | undefined;
  /** A suspend was issued at an earlier poll, so the next step may be a freeze or kill. */
  suspendAsked: boolean;
  /** When the suspend returned (boot time); undefined while disk requests may be in flight. */
  drainedMs: number | undefined;
  hasReleasedDisks: boolean;
  /** A freeze is attempted only once; after that the guest is killed. */
  freezeTried: boolean;
  isHeldLogged: boolean;
  isKillLogged: boolean;
  /** The guest was killed or frozen with requests in flight that outlive its process. */
  hasOrphanedWrites: boolean;
}

export function newlyWatched(guest: FeedGuest, sinceMs: number): Watched {
  return {
    guest,
    sinceMs,
    unstoppedMs: sinceMs,
    state: undefined,
    process: guest.process,
    kernelStorage: false,
    storagePaths: undefined,
    call: undefined,
    suspendAsked: false,
    drainedMs: undefined,
    hasReleasedDisks: false,
    freezeTried: false,
    isHeldLogged: false,
    isKillLogged: false,
    hasOrphanedWrites: false,
  };
}

export type Step =
  /** The guest can no longer reach its disks, and other hosts can use them. */
  | { readonly kind: "clean" }
  /** The guest is stopped but its disks stay locked, because policy prefers waiting to losing its memory. */
  | { readonly kind: "held" }
  | { readonly kind: "stop"; readonly sever: boolean }
  | { readonly kind: "freeze" }
  | { readonly kind: "kill"; readonly why: string }
  /** The guest was killed, but its requests are still in flight. Unless they are held back, the host must reset. */
  | { readonly kind: "writes-on" };

/**
 * Returns how long a guest's stop is overdue. Once it has no requests in flight it cannot harm data, so the time
 * restarts for releasing its disks, even if the dead-man itself was late.
 */
export function lateMs(watched: Watched, rules: Rules, nowMs: number): number {
  const harmlessMs = isHarmless(watched, rules) ? (watched.drainedMs ?? 0) : 0;
  return nowMs - Math.max(watched.unstoppedMs, harmlessMs);
}

/** Whether the guest is stopped, cannot be resumed by a pending call, and has no requests in flight. */
function isHarmless(watched: Watched, rules: Rules): boolean {
  const drained = rules.isDrained(watched.drainedMs !== undefined, watched.state);
  return drained && watched.state !== undefined && rules.isStopped(watched.guest, watched.state);
}

export function nextStep(watched: Watched, rules: Rules, nowMs: number, { killMs }: { readonly killMs: number }): Step {
  if (watched.state === "off") return { kind: watched.hasOrphanedWrites ? "writes-on" : "clean" };
  const late = lateMs(watched, rules, nowMs);
  const drained = rules.isDrained(watched.drainedMs !== undefined, watched.state);
  const overdue = late >= killMs && watched.suspendAsked && rules.killsUnconfirmed();
  const stop: Step = { kind: "stop", sever: !drained && late >= severMs };
  // Suspend first, because the requests of a killed process may still reach the disk.
  if (mustGoDown(watched.guest, nowMs - watched.sinceMs))
    return drained || overdue ? { kind: "kill", why: "on_isolated requires it to be down" } : stop;
  const stopped = isHarmless(watched, rules);
  if (stopped && (watched.hasReleasedDisks || !rules.letsGoOfDisks())) return { kind: "clean" };
  if (stopped && overdue && watched.guest.onIsolated.kind === "hold") return { kind: "held" };
  if (!overdue) return stop;
  const freezes = !watched.freezeTried && rules.freezes(watched.guest.owned === true);
  return freezes ? { kind: "freeze" } : { kind: "kill", why: whyKilled(stopped, drained) };
}

export function forgetStop(watched: Watched): void {
  watched.drainedMs = undefined;
  watched.hasReleasedDisks = false;
}

export function mustGoDown({ onIsolated }: FeedGuest, lateMs: number): boolean {
  if (onIsolated.kind === "down") return true;
  return onIsolated.kind === "pause-then-down" && lateMs >= onIsolated.afterMs;
}

function whyKilled(stopped: boolean, drained: boolean): string {
  if (stopped) return "paused, but it did not release its disks";
  if (drained) return "paused, but not confirmed to stay paused";
  return "not confirmed stopped in time, and its storage connections were cut";
}
