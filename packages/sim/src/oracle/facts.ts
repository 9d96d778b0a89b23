import { grantMs, type Profile, profiles } from "@berth/claims";
import type { DesiredGuest } from "../world/fleet.ts";
import { type FleetSpec, type GuestSpec, guardOf } from "../world/fleet-spec.ts";
import type { GuestFacts, OracleTimes } from "./oracle.ts";

/** How long a host may still act on the previous policy: up to 3 s to receive a change, plus time for a destroy. */
export const policyDelayMs = 10_000;

/** The limits are in true time, for the slowest profile of the run and the worst allowed clock drift. */
export function oracleTimes(spec: FleetSpec, first: Profile): OracleTimes {
  const { rho, faults } = spec;
  const later = faults.flatMap((fault) => (fault.kind === "change-profile" ? [profiles[fault.profile]] : []));
  const profile = later.reduce<Profile>((a, b) => (b.fenceMs > a.fenceMs ? b : a), first);
  const stretch = 1 + 2 * rho;
  const hasDevices = first.watchdogMs > 0 || spec.guards !== undefined;
  const allowedMs = hasDevices ? Math.max(...[first, ...later].map(({ watchdogMs }) => watchdogMs)) : 0;
  const leastMs = Math.min(...[first, ...later].map(({ stopMs, watchdogMs }) => stopMs + watchdogMs));
  return {
    stretch,
    fenceMs: profile.fenceMs * stretch,
    afterFenceMs: (profile.stopMs + profile.pollMs + 2 * profile.clockResolutionMs + 20) * stretch + allowedMs,
    resetMs: new Map(
      faults.flatMap((fault) => {
        if (fault.kind !== "both-stopped" && fault.kind !== "unkillable") return [];
        const guard = guardOf(spec, fault.host) ?? 0;
        const ms = guard === "unguarded" ? Number.POSITIVE_INFINITY : guard;
        return ms > leastMs ? [[fault.host, (ms + 2 * profile.clockResolutionMs) * stretch] as const] : [];
      }),
    ),
    wakeGraceMs: (profile.pollMs + profile.killMs + profile.pollMs + 50) * stretch,
    copiedFenceMs: (config) => Math.max(grantMs(config?.profile ?? first), config?.quarantineMs ?? 0) / stretch,
  };
}

export interface DesiredStateSource {
  nowMs(): number;
  desired(index: number): DesiredGuest | undefined;
}

export function guestFacts(guests: readonly GuestSpec[], world: DesiredStateSource): Map<string, GuestFacts> {
  const facts = new Map<string, GuestFacts>();
  for (const [index, { name, mode, twinOf }] of guests.entries()) {
    const disk = guests[twinOf ?? index]?.name ?? name;
    facts.set(name, {
      get gossip() {
        const desired = world.desired(index);
        const isNew = world.nowMs() - (desired?.modeChangedAtMs ?? Number.NEGATIVE_INFINITY) < policyDelayMs;
        return isNew || (desired?.mode ?? mode) === "gossip";
      },
      disk,
    });
  }
  return facts;
}
