/** Weakenings that only the seeds with stops and holds, and their oracles, must catch. */
import { type Mutant, withRules } from "./mutant.ts";

const drawn = { seeds: 200, generatorOptions: { commands: true } };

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
    { ...drawn, name: "stopped-guest-is-started", weakens: "neither hosts nor voters keep a stopped guest off" },
    { obeysStop: () => false, mayClaimStopped: () => true },
  ),
];
