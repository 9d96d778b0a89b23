import { generateFleet } from "../seeds/generate-fleet.ts";
import { type Mutant, withRules } from "./mutant.ts";

export const manualActionMutants: readonly Mutant[] = [
  withRules(
    {
      name: "old-incarnation-is-awaited",
      weakens: "a claim of an incarnation that its host has abandoned is left to that host",
      seeds: 400,
      generatorOptions: { people: true },
    },
    { isOutlived: () => false },
  ),
  withRules(
    {
      name: "identity-is-not-claimed",
      weakens: "a claim covers neither the guest's UUID nor its disks",
      seeds: 400,
      generatorOptions: { people: true },
    },
    { takesMark: () => false },
  ),
  withRules(
    {
      name: "own-pause-is-a-persons",
      weakens: "every pause is attributed to an operator",
      seeds: 400,
      generatorOptions: { people: true },
    },
    { isPausedByHand: () => true },
  ),
  withRules(
    {
      name: "former-name-is-forgotten",
      weakens: "a renamed guest starts before its owner under the old name is fenced from its disk",
      seeds: 0,
      directed: [generateFleet(74451, { people: true })],
    },
    { remembersFormerName: () => false },
  ),
  withRules(
    {
      name: "stray-runs-on",
      weakens: "a guest that was removed from policy and started manually on a second host keeps running there",
      seeds: 0,
      directed: [generateFleet(63300, { people: true })],
    },
    { stopsStray: () => false },
  ),
];
