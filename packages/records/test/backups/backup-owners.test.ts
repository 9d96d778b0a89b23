import { expect, test } from "vitest";
import { type PossibleOwner, withOwners } from "../../src/backups/backup-owners.ts";
import type { Backup } from "../../src/backups/catalog.ts";
import { backup, catalogOf, disk } from "./example-backups.ts";

type Disk = Partial<PossibleOwner["disks"][number]>;

/** A backup of release 0.5.0, in the series `first`, with a record of this epoch. */
const old = (day: number, epoch = 3, more: Partial<Backup> = {}) =>
  backup(day, undefined, { owner: undefined, record: { epoch, serial: 1 }, ...more });
const guest = (change: Partial<PossibleOwner> = {}): PossibleOwner => ({
  id: "u.db",
  disks: [disk],
  epoch: 5,
  ...change,
});
const on = (...disks: readonly Disk[]) => ({ disks: disks.map((each) => ({ ...disk, ...each })) });
const other = { place: "/srv/other.qcow2" };
const volume = { place: "/srv/berth-db-vda-0f0f0f0f.qcow2" };
const anotherFile = { ids: ["inode 2"] };
const [own, earlier] = ["u.db", "u.first"];

function owners(backups: readonly Backup[], ...guests: readonly PossibleOwner[]) {
  return withOwners(catalogOf(backups), (uuid) => (uuid === "u" ? guests : [])).backups.map(({ owner }) => owner);
}

test.each<[string, Disk[], string | null, Disk?]>([
  ["has the saved file", [{}], own],
  ["has it on another bus", [{ target: "sda" }], own],
  ["has it below an overlay", [{ ...other, backing: [disk.place] }], own],
  ["has a local disk at its path", [{ ...anotherFile, shared: false }], own],
  ["has a shared disk at the path of a local one", [anotherFile], own, { shared: false }],
  ["has a file at its path that could not be inspected", [{ ids: [] }], own],
  ["has its pool's volume with another fingerprint", [{ ...volume, ...anotherFile }], own, volume],
  ["has another file at its path", [anotherFile], null],
  ["has another disk", [other], null],
  ["has the saved disk as a further one", [other, { target: "vdb" }], null],
])("a backup without an id is the guest's or in doubt if the guest %s", (_, disks, owner, saved = {}) => {
  expect(owners([old(1, 3, on(saved))], guest(on(...disks)))).toEqual([owner]);
});

test.each<[string, Backup[], Partial<PossibleOwner>, (string | null)[]]>([
  ["follow the guest to other disks", [old(1, 2, on(other)), old(2), old(3, 5, on(other))], {}, [own, own, own]],
  [
    "are proven by a later one with an id",
    [old(1, 3, on(other)), old(2, 4, { ...on(other), owner: own })],
    {},
    [own, own],
  ],
  [
    "are not proven by another guest's on the same disk",
    [old(1, 3, on(other)), old(2, 4, { owner: "u.x" })],
    {},
    [null, "u.x"],
  ],
  ["are not proven by another series", [old(1, 3, { ...on(other), series: "x" }), old(2)], {}, [null, own]],
  ["are in doubt from before the epochs began anew", [old(1, 4), old(2, 1), old(3, 1)], {}, [null, own, own]],
  ["are in doubt if their epoch is above the guest's", [old(1, 2), old(2, 6)], {}, [null, null]],
  ["include one from before the first run", [old(1, 0, { record: undefined }), old(2)], {}, [own, own]],
  [
    "are an earlier guest's up to its deletion",
    [old(1, 2), old(2, 3), old(3, 4)],
    { deletedEpoch: 3 },
    [earlier, earlier, own],
  ],
  [
    "are an earlier guest's if they precede one of a deleted guest",
    [old(1, 0, { record: undefined }), old(2), old(3, 0, { record: undefined })],
    { deletedEpoch: 3 },
    [earlier, earlier, own],
  ],
  [
    "return to a deleted guest that was restored from them",
    [old(1), old(2, 3, { series: "x" })],
    { ...on(other), deletedEpoch: 3, restoredSeries: ["first"] },
    [own, "u.x"],
  ],
])("the backups of a series %s", (_, backups, change, expected) => {
  expect(owners(backups, guest(change))).toEqual(expected);
});

test("each series is an earlier guest's if no guest with its UUID remains", () => {
  const backups = [old(1), old(2, 3, { series: "second" }), old(3, 3, { uuid: "v" })];
  expect(owners(backups)).toEqual([earlier, "u.second", "v.first"]);
});

test("of two guests with one UUID, a backup goes only to the one that has its disk", () => {
  const backups = [old(1), old(2, 3, { ...on(other), series: "second" })];
  const second = (...disks: Disk[]) => guest({ id: "u.next", ...on(...disks) });
  expect(owners(backups, guest(), second(other))).toEqual([own, "u.next"]);
  expect(owners(backups, guest(), second({}))).toEqual([null, null]);
});

test("a stored owner stays, and only the inferred ones are marked", () => {
  const stored = [old(1, 3, { owner: null }), old(2, 3, { owner: "u.x" })];
  const { backups } = withOwners(catalogOf([...stored, old(3)]), () => [guest()]);
  expect(backups).toEqual([...stored, { ...old(3), owner: own, isOwnerInferred: true }]);
});

test("no guest is looked up for a UUID whose backups all have an owner", () => {
  const [assigned, asked] = [catalogOf([backup(1)]), [] as string[]];
  expect(withOwners(assigned, () => [])).toBe(assigned);
  withOwners(catalogOf([backup(1), old(2, 3, { uuid: "v" })]), (uuid) => (asked.push(uuid) ? [] : []));
  expect(asked).toEqual(["v"]);
});
