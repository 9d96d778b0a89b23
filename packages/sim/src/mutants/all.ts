import { scenarioDirectory } from "../scenario/directories.ts";
import { runScenario } from "../scenario/scenario.ts";
import { generateFleet } from "../seeds/generate-fleet.ts";
import { runFleet } from "../seeds/run-fleet.ts";
import { catchingSeeds } from "./catching-seeds.ts";
import { clockMutants } from "./clock.ts";
import { collectionMutants } from "./collection.ts";
import { commandMutants } from "./commands.ts";
import { dataMutants } from "./data.ts";
import { directedMutants } from "./directed.ts";
import { guardMutants } from "./guards.ts";
import { guestMutants } from "./guest.ts";
import { jobMutants } from "./jobs.ts";
import { lateWriteMutants } from "./late-writes.ts";
import { leaseExtenderMutants } from "./lease-extender.ts";
import { lifetimeMutants } from "./lifetimes.ts";
import { lostStoreMutants } from "./lost-store.ts";
import { maintenanceMutants } from "./maintenance.ts";
import { manualActionMutants } from "./manual-actions.ts";
import type { Mutant } from "./mutant.ts";
import { outageMutants } from "./outages.ts";
import { pinMutants } from "./pins.ts";
import { policyChangeMutants } from "./policy-changes.ts";
import { profileMutants } from "./profile.ts";
import { quorumMutants } from "./quorum.ts";
import { replicaMutants } from "./replicas.ts";
import { siteMutants } from "./site.ts";
import { standbyMutants } from "./standby.ts";
import { storageMutants } from "./storage.ts";
import { successionMutants } from "./succession.ts";
import { voterSetMutants } from "./voter-set.ts";

/**
 * All mutants: deliberate weakenings of the protocol that the suite must catch.
 *
 * Three rules are masked by others in every simulated fleet and have unit tests instead: the voter's choice of clock,
 * refusing a fenced owner's claim, and ignoring a dead-man file from another boot. Two weakenings are equivalent to the
 * original: counting a late reply (`ackInTime`), and replacing a host's own older claim without a fence.
 */
export const mutants: readonly Mutant[] = [
  ...clockMutants,
  ...leaseExtenderMutants,
  ...standbyMutants,
  ...quorumMutants,
  ...guestMutants,
  ...storageMutants,
  ...lostStoreMutants,
  ...dataMutants,
  ...replicaMutants,
  ...manualActionMutants,
  ...policyChangeMutants,
  ...directedMutants,
  ...voterSetMutants,
  ...profileMutants,
  ...maintenanceMutants,
  ...commandMutants,
  ...siteMutants,
  ...pinMutants,
  ...jobMutants,
  ...lifetimeMutants,
  ...successionMutants,
  ...collectionMutants,
  ...outageMutants,
  ...guardMutants,
  ...lateWriteMutants,
];

/** @throws RangeError if no mutant has this name */
export function mutantNamed(name: string): Mutant {
  const found = mutants.find((mutant) => mutant.name === name);
  if (found === undefined) throw new RangeError(`there is no mutant "${name}"`);
  return found;
}

export interface MutantOutcome {
  readonly caught: boolean;
  readonly text: string;
}

export function runMutant(mutant: Mutant): MutantOutcome {
  if (mutant.scenarios !== undefined) {
    const ends = mutant.scenarios.map((name) => [name, runScenario(scenarioDirectory(name), mutant.world).failures[0]]);
    return {
      caught: ends.every(([, failure]) => failure !== undefined),
      text: ends.map(([name, failure]) => `${name}: ${failure ?? "no violation"}`).join("; "),
    };
  }
  for (const [index, spec] of mutant.directed.entries()) {
    const { violation } = runFleet(spec, mutant.world);
    if (violation !== undefined) return { caught: true, text: `directed schedule ${index + 1}: ${violation.code}` };
  }
  const seeds = Array.from({ length: mutant.seeds }, (_, index) => index + 1);
  for (const seed of new Set([catchingSeeds[mutant.name] ?? [], seeds].flat())) {
    const { violation } = runFleet(generateFleet(seed, mutant.generatorOptions), mutant.world);
    if (violation !== undefined) return { caught: true, text: `seed ${seed} of ${mutant.seeds}: ${violation.code}` };
  }
  const directed = mutant.directed.length === 0 ? "" : ` and ${mutant.directed.length} directed schedules`;
  return { caught: false, text: `survived ${mutant.seeds} seeds${directed}` };
}
