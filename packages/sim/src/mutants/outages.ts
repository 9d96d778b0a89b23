import { productionRules } from "@berth/claims/testing";
import type { Fault } from "../faults/faults.ts";
import { productionBuilds } from "../host/builds.ts";
import { anyHost, directedFleet } from "./directed-fleet.ts";
import { buildsWith, type Mutant, mutant, withRules } from "./mutant.ts";

const outage = (forMs: number): Fault => ({ atMs: 20_000, kind: "outage", forMs });

/** Only the oracle for the third guarantee (no self-inflicted outage) catches these mutants. */
export const outageMutants: readonly Mutant[] = [
  withRules(
    {
      name: "pauses-early",
      weakens: "a host treats its lease as expired with half of it left",
      seeds: 0,
      directed: [directedFleet([outage(2_000)])],
    },
    { holderPassed: (deadline, now) => productionRules.holderPassed(deadline, { ...now, bootMs: now.bootMs + 2_000 }) },
  ),
  withRules(
    {
      name: "needs-every-voter",
      weakens: "a lease requires all voters, so the loss of one pauses every guest",
      seeds: 0,
      directed: [directedFleet([{ atMs: 20_000, kind: "power-loss", host: 3, forMs: 10_000 }])],
    },
    { isQuorum: (voters, acks) => voters.every((voter) => [...acks].includes(voter)) },
  ),
  mutant(
    {
      name: "resumes-late",
      weakens: "after an outage, guests stay paused until many renewals have succeeded",
      seeds: 0,
      directed: [directedFleet([outage(6_000)])],
    },
    { builds: { ...productionBuilds, host: (init) => buildsWith({ mayResume: resumesEveryNth(40) }).host(init) } },
  ),
  mutant(
    {
      name: "reset-without-need",
      weakens: "the watchdog device is not fed after a pause, although every guest has stopped",
      seeds: 0,
      directed: [directedFleet([outage(15_000)], "lan-watchdog")],
    },
    { builds: buildsWith({ guard: { ...productionRules.guard, givesVerdict: () => false } }) },
  ),
  withRules(
    {
      name: "stall-costs-the-lease",
      weakens: "no lease is extended while the agent's main thread is blocked",
      seeds: 0,
      directed: [directedFleet([{ atMs: 20_000, kind: "agent-stall", host: 0, forMs: 10_000 }])],
    },
    { extendsGrant: () => false },
  ),
  mutant(
    {
      name: "restart-without-long-lease",
      weakens: "a planned restart leaves the guests only the rest of the ordinary lease",
      seeds: 0,
      directed: [directedFleet([{ atMs: 20_000, kind: "planned-restart", host: 0, forMs: 10_000, graceMs: 60_000 }])],
    },
    { dropped: ({ kind }) => kind === "hold" },
  ),
  withRules(
    {
      name: "migrated-copy-is-dropped",
      weakens: "a guest is rebooted at the destination of a successful migration",
      seeds: 0,
      directed: [directedFleet([anyHost, { atMs: 20_000, kind: "move", guest: 0, to: 1 }])].map((spec) => ({
        ...spec,
        guests: spec.guests.map((guest) => ({ ...guest, promise: { movable: true } })),
      })),
    },
    { resumesArrived: () => false },
  ),
  withRules(
    {
      name: "drain-stops-for-nobody",
      weakens: "a drain shuts a guest down although its only destination was lost long ago",
      seeds: 0,
      directed: [
        directedFleet([
          { atMs: 10_000, kind: "class", guest: 0, hosts: [0, 1] },
          { atMs: 30_000, kind: "hold", host: 0, subject: "guest/web1", forMs: 70_000 },
          { atMs: 32_000, kind: "drain", host: 0 },
          { atMs: 33_000, kind: "power-loss", host: 1, forMs: 100_000 },
        ]),
      ],
    },
    { drainLimit: () => "down" },
  ),
];

function resumesEveryNth(count: number): typeof productionRules.mayResume {
  let calls = 0;
  return (view) => productionRules.mayResume(view) && calls++ % count === 0;
}
