import { LeaseExtender } from "@berth/claims/lease-keeper";
import { Standby } from "@berth/claims/standby";
import { createDeadManWith, createHostWith, productionRules, type Rules } from "@berth/claims/testing";
import type { Builds } from "../host/builds.ts";
import type { GeneratorOptions } from "../seeds/generator-options.ts";
import type { FleetSpec } from "../world/fleet-spec.ts";
import type { WorldOptions } from "../world/world-options.ts";

/** A deliberate weakening of the protocol, to show that a rule is needed and that the suite notices its absence. */
export interface Mutant {
  readonly name: string;
  readonly weakens: string;
  /** The oracle must report a violation within seeds 1 to this number. With 0, only the directed fleets run. */
  readonly seeds: number;
  readonly generatorOptions: GeneratorOptions;
  /** Fleets with schedules designed for this mutant. They are run before the seeds. */
  readonly directed: readonly FleetSpec[];
  readonly world: WorldOptions;
  /** Scenarios that pass with the real protocol, and must each fail with this mutant. */
  readonly scenarios?: readonly string[];
}

interface MutantInit {
  readonly name: string;
  readonly weakens: string;
  readonly seeds: number;
  readonly generatorOptions?: GeneratorOptions;
  readonly directed?: readonly FleetSpec[];
}

export function withRules(init: MutantInit, rules: Partial<Rules>): Mutant {
  return mutant(init, { builds: buildsWith(rules) });
}

export function mutant(init: MutantInit, world: WorldOptions): Mutant {
  const { name, weakens, seeds, generatorOptions = {}, directed = [] } = init;
  return { name, weakens, seeds, generatorOptions, directed, world };
}

export function buildsWith(changed: Partial<Rules>): Builds {
  const rules: Rules = { ...productionRules, ...changed };
  return {
    host: (init) => createHostWith(init, rules),
    deadMan: () => createDeadManWith(rules),
    extender: (ports) => new LeaseExtender(ports, rules),
    standby: (ports) => new Standby(ports, rules),
    replicas: rules.replicas,
    jobs: rules.jobs,
    guard: rules.guard,
  };
}

export function scenarioMutant(name: string, weakens: string, rules: Partial<Rules>, ...scenarios: string[]): Mutant {
  return { ...withRules({ name, weakens, seeds: 0 }, rules), scenarios };
}
