import { productionRules, type Rules } from "@berth/claims/testing";
import type { Fault } from "../faults/faults.ts";
import type { FleetSpec } from "../world/fleet-spec.ts";
import { anyHost, directedFleet } from "./directed-fleet.ts";
import { type Mutant, mutant, scenarioMutant, withRules } from "./mutant.ts";

const weakened = (rules: Partial<Rules["standby"]>) => ({ standby: { ...productionRules.standby, ...rules } });
const crash = (host: number, atMs: number, forMs: number) => ({ kind: "agent-crash" as const, host, atMs, forMs });
const ownerCrashes = crash(0, 20_000, 60_000);
const cutOff = (host: number, atMs: number): Fault => ({ kind: "partition", side: [host], atMs, forMs: 10_000 });
const guestStopsUnderStandby: readonly Fault[] = [
  anyHost,
  crash(0, 20_000, 100_000),
  { kind: "guest-crash", guest: 0, atMs: 40_000, forMs: 1 },
];

/** Adds a guest that only h1 may run. */
function withSecondGuest(spec: FleetSpec): FleetSpec {
  return { ...spec, guests: spec.guests.flatMap((guest) => [guest, { ...guest, name: "web2" }]) };
}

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
            { atMs: 25_000, kind: "replace-voter", out: 3, by: 4, isForced: true },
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
    "a restarted voter extends the lease of a host without an agent only once its main thread is free",
    weakened({ extendsInQuarantine: () => false }),
    "standby-voters-start-busy",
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
    weakened({ givesUp: (_, takesRunning, hasQuorum) => takesRunning && hasQuorum }),
    "standby-guest-crashes",
  ),
  scenarioMutant(
    "standby-gives-up-without-quorum",
    "a standby stops healthy guests while too few voters have an agent for a failover",
    weakened({ givesUp: (takesStopped, takesRunning) => takesStopped && takesRunning }),
    "standby-guest-crashes",
  ),
  withRules(
    {
      name: "resumed-after-fence",
      weakens: "a voter resumes the expired grant of a standby although it has fenced that incarnation",
      seeds: 0,
      directed: [
        directedFleet([
          anyHost,
          ownerCrashes,
          { kind: "delay", host: 0, outMs: 8_000, inMs: 0, atMs: 25_000, forMs: 20_000 },
        ]),
      ],
    },
    weakened({ resumes: () => true }),
  ),
  withRules(
    {
      name: "grant-never-resumed",
      weakens: "a voter that has missed a standby for one lease never extends it again",
      seeds: 0,
      directed: [directedFleet([anyHost, ownerCrashes, cutOff(3, 25_000), cutOff(2, 50_000)])],
    },
    weakened({ resumes: () => false }),
  ),
  withRules(
    {
      name: "standby-gives-up-in-vain",
      weakens: "a standby pauses a healthy guest that no other host can take",
      seeds: 0,
      directed: [withSecondGuest(directedFleet(guestStopsUnderStandby))],
    },
    weakened({ givesUp: (takesStopped, _, hasQuorum) => takesStopped && hasQuorum }),
  ),
  withRules(
    {
      name: "standby-never-gives-up",
      weakens: "a standby keeps its lease although one other host could take all of its guests",
      seeds: 0,
      directed: [directedFleet(guestStopsUnderStandby)],
    },
    weakened({ givesUp: () => false }),
  ),
  scenarioMutant(
    "change-under-standby",
    "the voters or the profile change although that restarts the guests of a standby",
    weakened({ refusesChange: () => false }),
    "standby-refuses-changes",
  ),
  scenarioMutant(
    "no-claimant-grace",
    "a host relies on the voters to wait for a peer whose port returns late",
    weakened({ claimantWaits: () => false }),
    "switch-and-witness-reboot",
  ),
  scenarioMutant(
    "no-outage-grace",
    "voters fence a host whose port returns late from a general outage",
    weakened({ outageGraceMs: () => 0 }),
    "switch-reboots",
  ),
];
