/** Weakenings that only fleets with stops and holds, and their oracles, must catch. */
import type { FleetSpec } from "../world/fleet-spec.ts";
import { directedFleet, withVariedTimings } from "./directed-fleet.ts";
import { type Mutant, withRules } from "./mutant.ts";

const drawn = { seeds: 200, generatorOptions: { commands: true } };

/** The guest goes down with its host's lease and is stopped meanwhile. The host returns over a link that loses half. */
function stoppedWhileCutOff(): FleetSpec {
  const fleet = directedFleet([
    { atMs: 20_000, kind: "stop", host: 1, guest: 0 },
    { atMs: 20_000, kind: "partition", side: [0], forMs: 15_000 },
    { atMs: 30_000, kind: "weather", loss: 0.5, duplicate: 0, late: 0, lateMs: 4_000, forMs: 15_000 },
  ]);
  return { ...fleet, voters: [1], guests: fleet.guests.map((guest) => ({ ...guest, onIsolated: { kind: "down" } })) };
}

export const commandMutants: readonly Mutant[] = [
  withRules(
    { ...drawn, name: "failed-stop-returns", weakens: "a stop without a quorum stays on its host and returns with it" },
    { awaitsStopBallot: () => false },
  ),
  withRules(
    { ...drawn, name: "ended-hold-returns", weakens: "a host that was away brings back a hold whose end was evicted" },
    { isEvictedHold: () => false },
  ),
  withRules(
    {
      name: "restart-misses-stop",
      weakens: "an owner that regains its lease restarts its guest without reading the register",
      seeds: 0,
      directed: withVariedTimings(stoppedWhileCutOff()),
    },
    { rereadsRegister: () => false },
  ),
  withRules(
    { ...drawn, name: "stopped-guest-is-started", weakens: "neither hosts nor voters keep a stopped guest off" },
    { obeysStop: () => false, mayClaimStopped: () => true },
  ),
];
