import { grantMs } from "@berth/claims";
import type { Fault } from "../faults/faults.ts";
import type { FleetSpec } from "../world/fleet-spec.ts";
import { anyHost, directedFleet, withVariedTimings } from "./directed-fleet.ts";
import { type Mutant, withRules } from "./mutant.ts";

/** The owner is partitioned with a lease of 30 s, just before the fleet changes to leases of 1.6 s. */
function shortenedWithoutOwner(then: readonly Fault[]): readonly FleetSpec[] {
  const faults: Fault[] = [
    anyHost,
    { atMs: 60_000, kind: "partition", side: [0], forMs: 70_000 },
    { atMs: 60_500, kind: "change-profile", profile: "fast" },
  ];
  return withVariedTimings({ ...directedFleet([...faults, ...then], "wan"), tailMs: 150_000 });
}

export const profileMutants: readonly Mutant[] = [
  withRules(
    {
      name: "shorter-profile-shorter-quarantine",
      weakens: "after a change to a shorter profile, voters wait only the new D_A",
      seeds: 0,
      directed: shortenedWithoutOwner([]),
    },
    { quarantineMs: (config) => grantMs(config.profile) },
  ),
  withRules(
    {
      name: "next-change-ends-quarantine",
      weakens: "a second change replaces the quarantine for the longer profile with a short one",
      seeds: 0,
      directed: shortenedWithoutOwner([{ atMs: 62_000, kind: "change-profile", profile: "lan" }]),
    },
    { coversQuarantine: () => true },
  ),
  withRules(
    {
      name: "restart-ends-long-quarantine",
      weakens: "a voter that restarts during the quarantine for the longer profile treats it as complete",
      seeds: 0,
      directed: shortenedWithoutOwner(
        [1, 2, 3].map((host) => ({ atMs: 62_000, kind: "agent-crash", host, forMs: 200 }) as const),
      ),
    },
    { hasServedQuarantine: () => true },
  ),
];
