import { productionRules, type Rules } from "@berth/claims/testing";
import { anyHost, directedFleet } from "./directed-fleet.ts";
import { type Mutant, mutant, scenarioMutant, withRules } from "./mutant.ts";

const weakened = (rules: Partial<Rules["standby"]>) => ({ standby: { ...productionRules.standby, ...rules } });
const crash = (host: number, atMs: number, forMs: number) => ({ kind: "agent-crash" as const, host, atMs, forMs });
const ownerCrashes = crash(0, 20_000, 60_000);

/** Mutants that weaken protocol step 24, and the grace after a general outage. */
export const standbyMutants: readonly Mutant[] = [
  withRules(
    {
      name: "standby-beside-agent",
      weakens: "a standby keeps granting after the next agent has started",
      seeds: 0,
      directed: [directedFleet([anyHost, ownerCrashes, ...[1, 2, 3].map((host) => crash(host, 22_000, 3_000))])],
    },
    weakened({ acts: () => true }),
  ),
  mutant(
    {
      name: "standby-after-seal",
      weakens: "the charter keeps the votes of a configuration that has ended",
      seeds: 0,
      directed: [
        {
          ...directedFleet([
            anyHost,
            ownerCrashes,
            { atMs: 25_000, kind: "replace-voter", out: 3, by: 4 },
            crash(3, 27_000, 40_000),
          ]),
          voters: [3],
        },
      ],
    },
    { loop: { keepsCharterVotes: true } },
  ),
  withRules(
    {
      name: "standby-disabled",
      weakens: "a standby extends no lease, and does not say so",
      seeds: 0,
      directed: [directedFleet([anyHost, ownerCrashes])],
    },
    weakened({ acts: () => false }),
  ),
  scenarioMutant(
    "quarantine-extends-nothing",
    "a restarted voter does not extend the lease of a host whose agent is still down",
    weakened({ extendsInQuarantine: () => false }),
    "agents-crash",
  ),
  scenarioMutant(
    "standby-hides-outage",
    "a standby keeps its lease although a crashed guest could fail over",
    weakened({ givesUp: () => false }),
    "standby-guest-crashes",
  ),
  scenarioMutant(
    "standby-gives-up-without-successor",
    "a standby stops healthy guests for a crashed one that no other host can run",
    weakened({ givesUp: (_, hasQuorum) => hasQuorum }),
    "standby-guest-crashes",
  ),
  scenarioMutant(
    "standby-gives-up-without-quorum",
    "a standby stops healthy guests while too few voters have an agent for a failover",
    weakened({ givesUp: (hasSuccessor) => hasSuccessor }),
    "standby-guest-crashes",
  ),
  scenarioMutant(
    "no-outage-grace",
    "voters fence a host whose port returns late from a general outage",
    weakened({ outageGraceMs: () => 0 }),
    "switch-reboots",
  ),
];
