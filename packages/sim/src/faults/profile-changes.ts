import { grantMs, profiles } from "@berth/claims";
import { Prng } from "../time/prng.ts";
import type { FleetSpec, ProfileName } from "../world/fleet-spec.ts";
import type { Fault } from "./faults.ts";

/** Keyed by initial profile. `wan` is left out, because its runs take ten times as long. */
const targets: Readonly<Record<ProfileName, readonly ProfileName[]>> = {
  fast: ["fast", "lan", "standard"],
  lan: ["fast", "lan", "standard"],
  "lan-guarded": ["lan", "lan-guarded", "standard"],
  "lan-watchdog": ["lan-watchdog", "standard"],
  standard: ["lan-watchdog", "standard"],
  wan: [],
};

/** In one fleet of four, the profile changes up to three times, each near a fault or right after the last change. */
export function withProfileChanges(spec: FleetSpec, fromMs: number): FleetSpec {
  const random = Prng.stream(spec.seed, "profile");
  const isReset = spec.faults.some(({ kind }) => kind === "reset-quorum");
  if (!random.chance(0.25) || isReset || targets[spec.profile].length === 0) return spec;
  const faultTimesMs = [fromMs + 5_000, ...spec.faults.map(({ atMs }) => atMs)];
  const faults: Fault[] = [];
  let [atMs, profile, longestMs] = [fromMs, spec.profile, 0];
  for (let count = 1 + random.below(3); count > 0; count -= 1) {
    const before = profile;
    profile = random.pick(targets[spec.profile].filter((name) => name !== before));
    atMs = Math.round(
      Math.max(atMs + random.between(50, 3_000), random.pick(faultTimesMs) + random.between(-2_000, 2_000)),
    );
    longestMs = Math.max(longestMs, grantMs(profiles[profile]));
    faults.push({ atMs, kind: "change-profile", profile });
  }
  // Recovery takes as long as under the slowest profile, and a change may wait for the previous one's quarantine.
  const tailMs = spec.tailMs + 5 * Math.max(0, longestMs - grantMs(profiles[spec.profile])) + longestMs;
  return { ...spec, tailMs, faults: [...spec.faults, ...faults].sort((a, b) => a.atMs - b.atMs) };
}
