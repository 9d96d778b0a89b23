/**
 * The timing profiles, and the inequality that makes them safe.
 *
 * A host fences itself T_fence after it *sent* its last successful renewal, and has certainly stopped its guests K + W
 * later. A voter that granted that renewal, at the same time or later, must not admit another owner before then, even
 * if its clock is the fastest allowed and the host's the slowest. D_A is computed from that inequality (protocol, step
 * 5):
 *
 * D_A >= (T_fence + K + W) * (1 + rho) / (1 - rho) + clock resolution + dead-man poll
 */
import type { Profile } from "./types.ts";

/** Assumed bound on each machine's clock drift: 0.1%, twenty times that of a typical quartz oscillator. */
const rho = 0.001;
/** `os.uptime()` ticks every 10 ms; both ends of an interval are read. */
const clockResolutionMs = 20;
const pollMs = 100;

function profile(
  name: string,
  renewMs: number,
  fenceMs: number,
  killMs: number,
  stopMs: number,
  watchdogMs: number,
): Profile {
  return { name, renewMs, fenceMs, killMs, stopMs, watchdogMs, rho, pollMs, clockResolutionMs };
}

/**
 * `lan-guarded` is the default: its K + W is softdog's timeout. Losing a lease only pauses the guests, so the lease can
 * be short.
 */
export const profiles = {
  fast: profile("fast", 350, 1_600, 500, 1_000, 0),
  lan: profile("lan", 1_000, 4_000, 500, 1_000, 0),
  "lan-guarded": profile("lan-guarded", 1_000, 4_000, 500, 1_000, 2_000),
  "lan-watchdog": profile("lan-watchdog", 1_000, 4_000, 500, 1_000, 5_000),
  standard: profile("standard", 2_000, 10_000, 1_500, 3_000, 5_000),
  wan: profile("wan", 3_000, 30_000, 1_500, 5_000, 10_000),
} as const satisfies Record<string, Profile>;

/** D_A in whole milliseconds: how long a voter keeps a lease alive after it granted it. */
export function grantMs(p: Profile): number {
  const stopped = ((p.fenceMs + p.stopMs + p.watchdogMs) * (1 + p.rho)) / (1 - p.rho);
  return Math.ceil(stopped + p.clockResolutionMs + p.pollMs);
}

/** The lease time that must remain for a claim to begin. A quarter keeps claims possible under every profile. */
export function claimLeaseMs(p: Profile): number {
  return p.fenceMs / 4;
}

export interface ProfileFault {
  readonly code:
    | "PROFILE_NOT_FINITE"
    | "PROFILE_RENEW_TOO_SLOW"
    | "PROFILE_KILL_AFTER_STOP"
    | "PROFILE_RHO"
    | "PROFILE_POLL_TOO_SLOW"
    | "PROFILE_GRANT_TOO_SHORT";
  readonly message: string;
}

/** Returns why a profile is unsafe or cannot work; empty if it is valid. @param grant D_A in milliseconds */
export function checkProfile(p: Profile, grant: number = grantMs(p)): readonly ProfileFault[] {
  const faults: ProfileFault[] = [];
  const fault = (code: ProfileFault["code"], message: string) => faults.push({ code, message });
  const positive = [p.renewMs, p.fenceMs, p.killMs, p.stopMs, p.pollMs];
  const finite = [...positive, p.watchdogMs, p.rho, p.clockResolutionMs, grant].every(Number.isFinite);
  if (!finite || positive.some((ms) => ms <= 0) || p.watchdogMs < 0 || p.clockResolutionMs < 0)
    return [{ code: "PROFILE_NOT_FINITE", message: "Every time must be a positive number of milliseconds." }];
  if (p.rho < 0 || p.rho >= 0.1) fault("PROFILE_RHO", "The clock rate error rho must be at least 0 and below 0.1.");
  if (p.renewMs * 2 > p.fenceMs)
    fault("PROFILE_RENEW_TOO_SLOW", "T_fence must cover two renewals, or one lost message pauses every guest.");
  if (p.killMs > p.stopMs) fault("PROFILE_KILL_AFTER_STOP", "K1 (kill) must not be later than K (stop).");
  if (p.pollMs > p.killMs) fault("PROFILE_POLL_TOO_SLOW", "The dead-man must poll at least once before K1.");
  if (faults.every((f) => f.code !== "PROFILE_RHO") && grant < grantMs(p))
    fault("PROFILE_GRANT_TOO_SHORT", `D_A must be at least ${grantMs(p)} ms for these times, not ${grant} ms.`);
  return faults;
}
