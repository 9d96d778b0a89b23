import type { Fault } from "../faults/faults.ts";
import { anyHost, directedFleet } from "./directed-fleet.ts";
import { type Mutant, mutant, withRules } from "./mutant.ts";

const ownerStalls: Fault = { atMs: 20_000, kind: "agent-stall", host: 0, forMs: 45_000 };

/** Mutants that weaken protocol step 17, so that a voter and its lease extender disagree about a lease. */
export const leaseExtenderMutants: readonly Mutant[] = [
  mutant(
    {
      name: "extension-unreported",
      weakens: "a voter fences a host whose lease its lease extender is still extending",
      seeds: 0,
      directed: [directedFleet([anyHost, ownerStalls])],
    },
    { loop: { dropsGrantReports: true } },
  ),
  mutant(
    {
      name: "extension-after-seal",
      weakens: "the lease extender of a sealed voter keeps extending leases",
      seeds: 0,
      directed: [directedFleet([anyHost, ownerStalls, { atMs: 25_000, kind: "replace-voter", out: 3, by: 4 }])],
    },
    { loop: { keepsGrants: true } },
  ),
  withRules(
    {
      name: "operator-is-believed",
      weakens: "an operator may confirm as dead a host whose lease the voters are extending",
      seeds: 100,
      generatorOptions: { blocked: true },
    },
    { believesOperator: () => true },
  ),
];
