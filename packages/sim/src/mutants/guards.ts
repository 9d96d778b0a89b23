import { productionRules, type Rules } from "@berth/claims/testing";
import { type Mutant, scenarioMutant } from "./mutant.ts";

const { guard } = productionRules;
const weakened = (rules: Partial<Rules["guard"]>) => ({ guard: { ...guard, ...rules } });

/** Mutants that weaken protocol step 27. */
export const guardMutants: readonly Mutant[] = [
  scenarioMutant(
    "fed-after-the-lease",
    "the watchdog device is fed for K + W after the lease, and its timeout is added to that",
    weakened({ feedsForLease: ({ leaseEndMs, allowedMs }, _, nowMs) => nowMs < leaseEndMs + allowedMs }),
    "guard-both-stopped",
  ),
  scenarioMutant(
    "reset-before-the-profile-allows",
    "the watchdog device is fed only during the lease, although the profile gives the dead-man more time",
    weakened({ feedsForLease: ({ leaseEndMs }, _, nowMs) => nowMs < leaseEndMs }),
    "guard-long-profile",
  ),
  scenarioMutant(
    "verdict-outlives-a-lease",
    "the dead-man's verdict still counts after the agent has resumed guests under a new lease",
    weakened({ feedsForVerdict: (_, { untilMs }, nowMs) => nowMs < untilMs }),
    "guard-stale-verdict",
  ),
  scenarioMutant(
    "successor-ignores-slow-device",
    "a successor does not wait for the part of the reset time that the profile lacks",
    weakened({ waitMs: (stated, profile) => (stated === "unguarded" ? guard.waitMs(stated, profile) : 0) }),
    "guard-slow-device",
  ),
  scenarioMutant(
    "job-ignores-slow-device",
    "a job passes on before the reset has ended its tool",
    weakened({ waitMs: (stated, profile) => (stated === "unguarded" ? guard.waitMs(stated, profile) : 0) }),
    "guard-job-slow-device",
  ),
  scenarioMutant(
    "unguarded-claim-passes-on",
    "an unguarded claim passes on after a fence",
    weakened({ waitMs: (stated, profile) => (stated === "unguarded" ? 0 : guard.waitMs(stated, profile)) }),
    "guard-unguarded-host",
  ),
  scenarioMutant(
    "storage-fence-for-unguarded-host",
    "a storage fence counts for an unguarded host",
    weakened({ needsPowerOff: () => false }),
    "guard-power-fence",
  ),
];
