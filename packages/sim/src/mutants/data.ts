import { productionRules } from "@berth/claims/testing";
import type { DataSpec } from "../data/guest-data.ts";
import { type Fault, forEverMs } from "../faults/faults.ts";
import type { FleetSpec } from "../world/fleet-spec.ts";
import { anyHost, directedFleet, withVariedTimings } from "./directed-fleet.ts";
import { type Mutant, mutant, withRules } from "./mutant.ts";

const { placement } = productionRules;

function withData(storage: DataSpec["storage"], faults: readonly Fault[], tailMs = 25_000): FleetSpec {
  const fleet = directedFleet(faults);
  const firmware = faults.some(({ kind }) => kind === "firmware-write");
  return { ...fleet, guests: fleet.guests.map((guest) => ({ ...guest, data: { storage, firmware } })), tailMs };
}

function movable(fleet: FleetSpec): FleetSpec {
  return { ...fleet, guests: fleet.guests.map((guest) => ({ ...guest, promise: { movable: true } })) };
}

/** The disk is moved and a majority has the new version, but only h1 keeps the record, and is lost after a release. */
const recordIsMissed = withData("shared", [
  { atMs: 10_000, kind: "class", guest: 0, hosts: [0, 1] },
  { atMs: 19_000, kind: "failing-records", hosts: [1, 2, 3], forMs: 15_000 },
  { atMs: 20_000, kind: "disk-move", guest: 0, to: "shared" },
  { atMs: 21_000, kind: "policy", guest: 0, wanted: "down" },
  { atMs: 30_000, kind: "power-loss", host: 0, forMs: forEverMs },
  ...[1, 2, 3].map((host): Fault => ({ atMs: 31_000, kind: "agent-crash", host, forMs: 500 })),
  { atMs: 35_000, kind: "policy", guest: 0, wanted: "running" },
]);

/** h1 first starts the guest on a local disk, and everything that h1 sends from then on is lost. */
function firstStartWhileMute(more: readonly Fault[]): FleetSpec {
  return withData("local", [
    { atMs: 0, kind: "hang", host: 0, operation: "start", forMs: 20_000 },
    anyHost,
    { atMs: 20_000, kind: "mute", host: 0, forMs: 30_000 },
    ...more,
  ]);
}

export const dataMutants: readonly Mutant[] = [
  withRules(
    {
      name: "claim-drops-version",
      weakens: "a claim does not keep the state version that it finds",
      seeds: 0,
      directed: [recordIsMissed],
    },
    { inheritedVersion: () => undefined },
  ),
  withRules(
    {
      name: "start-requires-nothing",
      weakens: "a start uses whichever state record its host has",
      seeds: 0,
      directed: [recordIsMissed],
    },
    { requiredVersion: () => undefined },
  ),
  withRules(
    {
      name: "release-drops-version",
      weakens: "a release keeps the register's state version, although its owner has a newer one",
      seeds: 0,
      // h1's messages are lost from the disk move until it has released the guest, so h2 never gets h1's record.
      directed: [
        withData("shared", [
          { atMs: 10_000, kind: "class", guest: 0, hosts: [0, 1] },
          { atMs: 19_900, kind: "one-way", from: 0, to: 1, forMs: 20_000 },
          { atMs: 19_900, kind: "mute", host: 0, forMs: 700 },
          { atMs: 20_000, kind: "disk-move", guest: 0, to: "shared" },
          { atMs: 20_100, kind: "guest-crash", guest: 0, forMs: 1 },
          { atMs: 20_100, kind: "release", guest: 0, to: 1 },
        ]),
      ],
    },
    { releasedVersion: (_own, found) => found },
  ),
  withRules(
    {
      name: "resumes-unrecorded",
      weakens: "a guest that was started on different data is resumed before a majority has the record's version",
      seeds: 0,
      // The agent may also restart during the start, or between the record and its confirmation.
      directed: [[], [20_100], [20_700]].map((restarts) =>
        firstStartWhileMute(restarts.map((atMs) => ({ atMs, kind: "agent-restart", host: 0 }))),
      ),
    },
    { awaitsRecord: () => false },
  ),
  withRules(
    {
      name: "resumes-before-record",
      weakens: "a guest whose start the agent has not recorded yet is resumed",
      seeds: 0,
      // The agent restarts during the start, and h1 is lost before the next agent's record is written.
      directed: [
        withData("local", [
          { atMs: 0, kind: "hang", host: 0, operation: "start", forMs: 20_000 },
          anyHost,
          { atMs: 20_000, kind: "slow-records", hosts: [0], slowMs: 15_000, forMs: 20_000 },
          { atMs: 21_000, kind: "agent-restart", host: 0 },
          { atMs: 30_000, kind: "power-loss", host: 0, forMs: forEverMs },
        ]),
      ],
    },
    { awaitsFirstRecord: () => false },
  ),
  withRules(
    {
      name: "releases-before-record",
      weakens: "a guest is released before its last firmware state is recorded",
      seeds: 0,
      directed: [
        withData("shared", [
          anyHost,
          { atMs: 19_000, kind: "slow-records", hosts: [0], slowMs: 8_000, forMs: 10_000 },
          { atMs: 20_000, kind: "firmware-write", guest: 0 },
          { atMs: 20_000, kind: "release", guest: 0, to: 1 },
          { atMs: 20_100, kind: "guest-crash", guest: 0, forMs: 1 },
        ]),
      ],
    },
    { awaitsLastRecord: () => false },
  ),
  withRules(
    {
      name: "migrates-before-record",
      weakens: "a guest migrates while the record of its moved disk is still being written",
      seeds: 0,
      // The disk moves after h2 has checked it, and h2 gets a copy of the new one before the migration ends.
      directed: withVariedTimings(
        movable(
          withData(
            "shared",
            [
              anyHost,
              { atMs: 19_000, kind: "slow-records", hosts: [0], slowMs: 15_000, forMs: 10_000 },
              { atMs: 20_000, kind: "move", guest: 0, to: 1 },
              { atMs: 20_170, kind: "disk-move", guest: 0, to: "shared" },
              { atMs: 21_000, kind: "stale-copy", guest: 0, host: 1, forMs: forEverMs },
            ],
            60_000,
          ),
        ),
      ),
    },
    { awaitsDiskRecord: () => false },
  ),
  {
    ...mutant(
      { name: "starts-on-half-copy", weakens: "a guest starts on an image that lacks its end", seeds: 0 },
      { loop: { overlooksMissingEnd: true } },
    ),
    scenarios: ["half-copied-disk"],
  },
  withRules(
    {
      name: "claims-despite-obstacle",
      weakens: "a host claims a guest that it cannot start",
      seeds: 0,
      // h1 is back from a reboot, and no other host may run its guest.
      directed: [
        withData("shared", [
          { atMs: 15_000, kind: "lacks", host: 0, guest: 0, forMs: forEverMs },
          { atMs: 20_000, kind: "power-loss", host: 0, forMs: 2_000 },
          { atMs: 22_001, kind: "deaf", host: 0, forMs: 20_000 },
        ]),
      ],
    },
    { claimsDespite: () => true },
  ),
  {
    ...withRules(
      { name: "stops-despite-obstacle", weakens: "a guest is stopped although no other host can start it", seeds: 0 },
      { stopsDespite: () => true },
    ),
    scenarios: ["drain-to-unready-hosts"],
  },
  withRules(
    {
      name: "plan-without-ready",
      weakens: 'placement lacks the rule "ready"',
      seeds: 0,
      // Only one of three hosts can start the guest, and it must not wait for the other two to try first.
      directed: [
        [1, 2],
        [1, 3],
        [2, 3],
      ].map((unready) =>
        withData(
          "shared",
          [
            { atMs: 10_000, kind: "class", guest: 0, hosts: [0, 1, 2, 3] },
            ...unready.map((host): Fault => ({ atMs: 10_000, kind: "lacks", host, guest: 0, forMs: forEverMs })),
            { atMs: 20_000, kind: "power-loss", host: 0, forMs: forEverMs },
          ],
          7_000,
        ),
      ),
    },
    { placement: { ...placement, conditions: placement.conditions.filter(({ name }) => name !== "ready") } },
  ),
];
