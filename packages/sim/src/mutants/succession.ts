import { isRecordCurrent } from "@berth/claims";
import { type Fault, forEverMs } from "../faults/faults.ts";
import type { FleetSpec, Succession } from "../world/fleet-spec.ts";
import { directedFleet } from "./directed-fleet.ts";
import { type Mutant, mutant, withRules } from "./mutant.ts";

/** The names are web1 and web2, and only h1 may run them at first. */
function succession(faults: readonly Fault[], firstStates: Succession["firstStates"] = "tag"): FleetSpec {
  const fleet = directedFleet(faults);
  const data = { storage: "shared", firmware: false } as const;
  const guests = fleet.guests.flatMap((guest) => {
    const first = { ...guest, data, stopsInMs: 500 };
    return [first, { ...first, name: "web2", comesLater: true }];
  });
  return { ...fleet, guests, succession: { names: [0, 1], guests: [data, data], firstStates }, timing: "steady" };
}

function assign(atMs: number, first: number | null, second: number | null): Fault {
  return { atMs, kind: "assign-names", guests: [first, second], deletes: false, forMs: 30_000 };
}

const onlyOn = (atMs: number, guest: number, host: number): Fault => ({ atMs, kind: "class", guest, hosts: [host] });

/** Only h1 keeps the records of the next ten seconds, and is then lost. */
const lostWithH1 = (atMs: number): Fault[] => [
  { atMs, kind: "failing-records", hosts: [1, 2, 3], forMs: 12_000 },
  { atMs: atMs + 10_000, kind: "power-loss", host: 0, forMs: forEverMs },
  ...[1, 2, 3].map((host): Fault => ({ atMs: atMs + 11_000, kind: "agent-crash", host, forMs: 2_000 })),
];

/** The first guest has moved its disk under web2, and returns to web1, whose register has a higher version by then. */
const renamedOntoUsedName = succession([
  onlyOn(12_000, 0, 1),
  assign(15_000, 1, 0),
  { atMs: 20_000, kind: "policy", guest: 0, wanted: "down" },
  { atMs: 24_000, kind: "policy", guest: 0, wanted: "running" },
  { atMs: 31_000, kind: "disk-move", guest: 1, to: "shared" },
  { atMs: 32_000, kind: "policy", guest: 1, wanted: "down" },
  ...lostWithH1(30_000),
  assign(55_000, 0, null),
]);

/** h2 has only the first guest's record from before its disk was moved, and h1 starts the successor. */
const rollbackWithOutdatedRecord = succession([
  { atMs: 19_000, kind: "one-way", from: 0, to: 1, forMs: 13_000 },
  { atMs: 19_000, kind: "one-way", from: 2, to: 1, forMs: 13_000 },
  { atMs: 19_000, kind: "one-way", from: 3, to: 1, forMs: 13_000 },
  { atMs: 20_000, kind: "disk-move", guest: 0, to: "shared" },
  assign(21_000, 1, null),
  assign(45_000, 0, null),
  { atMs: 45_700, kind: "power-loss", host: 0, forMs: forEverMs },
  onlyOn(45_000, 0, 1),
]);

/** The voters are slow to answer h1's claim of web1, while the first guest is renamed and its name is used again. */
const renamedDuringClaim = succession([
  { atMs: 15_000, kind: "policy", guest: 0, wanted: "down" },
  ...[1, 2, 3].map(
    (host): Fault => ({ atMs: 19_900, kind: "slow-requests", host, requestMs: 1, stallMs: 1_000, forMs: 2_000 }),
  ),
  { atMs: 20_000, kind: "policy", guest: 0, wanted: "running" },
  assign(20_400, 1, 0),
]);

export const successionMutants: readonly Mutant[] = [
  withRules(
    {
      name: "used-name-hides-former-version",
      weakens: "a renamed guest requires only the version of its new name, if that is the higher one",
      seeds: 0,
      directed: [renamedOntoUsedName],
    },
    { versionAfterRename: (own, inherited) => (own && isRecordCurrent(own, inherited) ? own : inherited) },
  ),
  withRules(
    {
      name: "claim-keeps-former-uuid",
      weakens: "a claim is written with the UUID of the guest that has had the name when it began",
      seeds: 0,
      directed: [renamedDuringClaim],
    },
    { claimsPromisedUuid: () => true },
  ),
  mutant(
    {
      name: "returns-from-any-record",
      weakens: "a displaced guest returns from whichever record a host has set aside",
      seeds: 0,
      directed: [rollbackWithOutdatedRecord],
    },
    { loop: { trustsSetAsideRecords: true } },
  ),
  mutant(
    {
      name: "name-means-its-last-guest",
      weakens: "a promise means the last guest of its name, whatever its tag, UUID and disk",
      seeds: 0,
      directed: [succession([assign(20_000, 1, null)])],
    },
    { loop: { ignoresIdentity: true } },
  ),
];
