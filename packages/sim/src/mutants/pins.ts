import { productionRules, type Rules } from "@berth/claims/testing";
import type { Fault } from "../faults/faults.ts";
import { runIfPinned } from "../faults/pins.ts";
import { directedFleet } from "./directed-fleet.ts";
import { type Mutant, withRules } from "./mutant.ts";

const partition: Fault = { atMs: 30_000, kind: "partition", side: [0], forMs: 40_000 };

function pinMutant(name: string, weakens: string, rules: Partial<Rules["pins"]>, ...faults: Fault[]): Mutant {
  const fleet = directedFleet(faults);
  const directed = [{ ...fleet, guests: fleet.guests.map((guest) => ({ ...guest, onIsolated: runIfPinned })) }];
  return withRules({ name, weakens, seeds: 0, directed }, { pins: { ...productionRules.pins, ...rules } });
}

const moves: Fault = { atMs: 36_000, kind: "class", guest: 0, hosts: [1] };

/** The other rules of pins are weakened in `packages/claims/test/guests/pins.test.ts`. */
export const pinMutants: readonly Mutant[] = [
  pinMutant("pin-is-ignored", "another host takes a pinned claim", { blocksClaim: () => false }, partition, moves),
  pinMutant("pin-names-no-machine", "a clone takes its original's pinned claim", { isOwnPin: () => true }, partition, {
    atMs: 31_000,
    kind: "clone",
    host: 4,
    of: 0,
    forMs: 35_000,
  }),
];
