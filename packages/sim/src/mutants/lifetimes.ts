import { endsWith, type NamedState } from "@berth/claims";
import type { Rules } from "@berth/claims/testing";
import { type Fault, forEverMs } from "../faults/faults.ts";
import { anyHost, directedFleet } from "./directed-fleet.ts";
import { type Mutant, withRules } from "./mutant.ts";

function lifetimeMutant(name: string, weakens: string, rules: Partial<Rules>, ...faults: Fault[]): Mutant {
  const fleet = { ...directedFleet([anyHost, ...faults]), timing: "steady" as const };
  return withRules({ name, weakens, seeds: 0, directed: [fleet] }, rules);
}

function keeps(kept: NamedState): Partial<Rules> {
  return { endsWith: (state, ending) => state !== kept && endsWith(state, ending) };
}

const stop: Fault = { atMs: 20_000, kind: "stop", host: 1, guest: 0 };
const reuse = { atMs: 40_000, kind: "reuse-name", guest: 0, forMs: 30_000 } as const;
const restore: Fault = { ...reuse, restoredOn: 0 };

/** `packages/claims/test/guests/lifetimes.test.ts` covers the other rows that the protocol applies. */
export const lifetimeMutants: readonly Mutant[] = [
  lifetimeMutant("name-outlives-deletion", "a restored guest is not adopted", keeps("promised name"), restore),
  lifetimeMutant("stop-outlives-deletion", "a new guest inherits a stop", keeps("stop"), stop, reuse),
  lifetimeMutant("adverts-outlive-key", "peers keep a replaced host's adverts", keeps("adverts"), {
    atMs: 30_000,
    kind: "wipe-disk",
    host: 0,
    forMs: forEverMs,
    isReinstalled: true,
  }),
  lifetimeMutant(
    "reused-name-awaits-no-host",
    "a restored guest is started again while its host is silent",
    { isFirstClaim: (epoch) => epoch === 0, awaitsUnmanagedCopy: () => false },
    stop,
    restore,
    { atMs: 45_500, kind: "agent-stop", host: 0, forMs: 60_000 },
  ),
];
