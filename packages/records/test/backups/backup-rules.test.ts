import { describe, expect, test } from "vitest";
import { type Backup, type Catalog, GuestBackups, type GuestIdentity } from "../../src/backups/catalog.ts";
import { chooseBackup, hasNewerFirmware, type LossFacts, lossOf } from "../../src/backups/restore-rules.ts";
import { expiredFolders } from "../../src/backups/retention.ts";
import { isDue, isOverdue, needsVerification, scratchReserve } from "../../src/backups/schedule.ts";
import type { StateRecord } from "../../src/state-record.ts";

const hourMs = 3_600_000;
/** Day 1 is 1 January 2027. */
const timeOf = (day: number) => Date.UTC(2027, 0, day, 2);
const nameOf = (day: number) => `${new Date(timeOf(day)).toISOString().replace(/[-:]|\.\d+/g, "")}-00000000`;
const disk = { target: "vda", bytes: 1, place: "/srv/db.qcow2", shared: true, ids: ["inode 1"] };
const db: GuestIdentity = { uuid: "u", disks: [disk], earlierPlaces: [] };
const [verified, damaged] = [
  { check: { version: 1, atMs: 0 } },
  { check: { version: 1, atMs: 0, problem: "rot" } },
] as const;

function backup(day: number, parentDay?: number, more: Partial<Backup> = {}): Backup {
  const place = { name: nameOf(day), serial: day, createdMs: timeOf(day), parent: parentDay && nameOf(parentDay) };
  const guest = { guest: "db", uuid: "u", series: "first", host: "h1", record: { epoch: 3, serial: 5 } };
  return { version: 1, ...guest, ...place, disks: [disk], files: {}, leftOut: [], ...more } as Backup;
}

const chain = (first: number, last: number) =>
  Array.from({ length: last - first + 1 }, (_, index) => backup(first + index, index ? first + index - 1 : undefined));
const catalogOf = (backups: readonly Backup[], more: Partial<Catalog> = {}): Catalog => ({
  backups,
  unreadable: [],
  unfinished: [],
  ...more,
});

describe("a guest's backups", () => {
  const own = (guest: Partial<GuestIdentity>, saved: Partial<Backup["disks"][number]> = {}) =>
    new GuestBackups([backup(1, undefined, { disks: [{ ...disk, ...saved }] })]).of({ ...db, ...guest }).length;

  test("follow it to other disks, but do not pass to the next guest of its name", () => {
    const moved = { disks: [{ ...disk, place: "/srv/other.qcow2" }] };
    expect(own({})).toBe(1);
    expect(own({ ...moved, earlierPlaces: [disk.place] })).toBe(1);
    expect(own(moved)).toBe(0);
    expect(own({ disks: [{ ...disk, ids: ["inode 2"] }] })).toBe(0);
    expect([own({ deletedEpoch: 3 }), own({ deletedEpoch: 2 })]).toEqual([0, 1]);
  });

  test("stay its own when a local disk, an unreadable one or a pool's volume has another fingerprint", () => {
    const volume = { place: "/srv/berth-db-vda-0f0f0f0f.qcow2" };
    expect(own({ disks: [{ ...disk, shared: false, ids: ["inode 2"] }] })).toBe(1);
    expect(own({ disks: [{ ...disk, ids: [] }] })).toBe(1);
    expect(own({ disks: [{ ...disk, ...volume, ids: ["inode 2"] }] }, volume)).toBe(1);
  });

  test("are damaged if one of their bases is damaged or missing", () => {
    const all = [backup(1, undefined, verified), backup(2, 1, damaged), backup(3, 2, verified), backup(5, 4)];
    const backups = new GuestBackups(all);
    expect(all.map((each) => backups.problemOf(each))).toEqual([
      undefined,
      "rot",
      `it is based on ${nameOf(2)}, in which rot`,
      `it is based on ${nameOf(4)}, which is missing`,
    ]);
    expect(all.map((each) => backups.isVerified(each))).toEqual([true, false, false, false]);
    expect(backups.lastGood(backups.all)).toBe(all[0]);
    expect(backups.nextSerial).toBe(6);
  });

  test("continue a chain only within its month, without damage, and with the same disks", () => {
    const parent = (backups: readonly Backup[], day: number, targets = ["vda"]) =>
      new GuestBackups(backups).parentFor(db, targets, { uuid: "u", name: nameOf(day) })?.serial;
    expect(parent(chain(1, 2), 3)).toBe(2);
    expect(parent(chain(1, 2), 32)).toBeUndefined();
    expect(parent(chain(1, 2), 3, ["vda", "vdb"])).toBeUndefined();
    expect(parent([backup(1, undefined, damaged), backup(2, 1)], 3)).toBeUndefined();
  });
});

describe("retention", () => {
  const expired = (backups: readonly Backup[], day: number, keepMonths = 0, more: Partial<Catalog> = {}) =>
    expiredFolders(catalogOf(backups, more), { keepDays: 3, keepMonths }, timeOf(day) + hourMs).map(
      ({ name }) => backups.find((each) => each.name === name)?.serial ?? name,
    );

  test("deletes a chain once all of it has expired, the newest first", () => {
    expect(expired([...chain(1, 3), ...chain(4, 5)], 5)).toEqual([]);
    expect(expired([...chain(1, 3), ...chain(4, 6)], 6)).toEqual([3, 2, 1]);
  });

  test("keeps the full backups of the last months", () => {
    const backups = [...chain(1, 2), ...chain(32, 33), ...chain(60, 63)];
    expect(expired(backups, 63, 2)).toEqual([33, 2, 1]);
  });

  test("keeps a guest's last verified backup and its last good one", () => {
    const old = [backup(1, undefined, verified), backup(2), backup(3)];
    const rotten = [10, 11, 12].map((day) => backup(day, undefined, damaged));
    expect(expired([...old, ...rotten], 12)).toEqual([2]);
  });

  test("keeps the last backup of a deleted guest beside those of its successor", () => {
    const successor = chain(10, 13).map((each) => ({ ...each, series: "second" }));
    expect(expired([backup(1), backup(2), ...successor], 13)).toEqual([1]);
  });

  test("expires nothing merely because the clock has jumped", () => {
    const daily = [1, 2, 3].map((day) => backup(day));
    expect(expired(daily, 4_000)).toEqual([]);
    expect(expired([...daily, backup(4_000)], 4_000)).toEqual([1]);
    expect(expired([...daily, ...chain(4_000, 4_005)], 5)).toEqual([]);
  });

  test("leaves a guest alone whose chain may be hidden by an unreadable manifest", () => {
    const unreadable = [{ uuid: "u", name: nameOf(7) }];
    expect(expired([...chain(1, 3), ...chain(4, 6)], 6, 0, { unreadable })).toEqual([]);
  });

  test("deletes an abandoned folder after a day, unless a backup is based on it", () => {
    const unfinished = [1, 4, 6].map((day) => ({ uuid: "u", name: nameOf(day), modifiedMs: timeOf(day) }));
    expect(expired([backup(5, 4)], 6, 0, { unfinished })).toEqual([nameOf(1)]);
  });
});

describe("the schedule", () => {
  test("makes a backup due once per slot, from the first slot after the set-up on", () => {
    const due = (lastDay: number | undefined, sinceDay: number) =>
      isDue({ lastMs: lastDay && timeOf(lastDay), sinceMs: timeOf(sinceDay) }, timeOf(5), timeOf(5) + hourMs);
    expect([due(4, 1), due(5, 1), due(undefined, 4), due(undefined, 5), due(400, 1)]).toEqual([
      true,
      false,
      true,
      false,
      true,
    ]);
  });

  test("calls a backup overdue after 36 hours, also if its time is in the future", () => {
    const overdue = (lastMs: number, hours: number) => isOverdue({ lastMs, sinceMs: 0 }, timeOf(5) + hours * hourMs);
    expect([overdue(timeOf(5), 36), overdue(timeOf(5), 37), overdue(timeOf(400), 0)]).toEqual([false, true, true]);
  });

  test("verifies a first backup at once, and then weekly", () => {
    const checked = backup(1, undefined, { check: { version: 1, atMs: timeOf(1) } });
    expect(needsVerification([], timeOf(1))).toBe(false);
    expect(needsVerification([backup(1)], timeOf(1))).toBe(true);
    expect([7, 8].map((day) => needsVerification([checked, backup(2, 1)], timeOf(day)))).toEqual([false, true]);
  });

  test("reserves scratch space for three seconds of writes, but hardly more than the disks can still take", () => {
    const mib = 2 ** 20;
    expect(scratchReserve(2 ** 40, 100 * mib)).toBe(812 * mib);
    expect(scratchReserve(100 * mib, 100 * mib)).toBe(165 * mib);
  });
});

describe("a restore", () => {
  const chosen = (catalog: Catalog, choice: object = {}) => {
    const { backup, isOwn } = chooseBackup(catalog, { guest: "db", identity: db, ...choice });
    return [backup.serial, isOwn];
  };

  test("takes the last backup up to the given time, preferably of the present guest", () => {
    const former = backup(4, undefined, { series: "other", disks: [{ ...disk, place: "/srv/former.qcow2" }] });
    const catalog = catalogOf([...chain(1, 3), former]);
    expect(chosen(catalog)).toEqual([3, true]);
    expect(chosen(catalog, { atMs: timeOf(2) })).toEqual([2, true]);
    expect(chosen(catalog, { name: nameOf(4) })).toEqual([4, false]);
    expect(chosen(catalog, { guest: "renamed" })).toEqual([3, true]);
    expect(() => chosen(catalog, { atMs: 0 })).toThrow("db has no such backup");
  });

  test("never takes an older backup in place of a damaged one", () => {
    expect(() => chosen(catalogOf([backup(1), backup(2, 1, damaged)]))).toThrow("is damaged: rot");
    const unreadable = (day: number) => catalogOf([backup(2)], { unreadable: [{ uuid: "u", name: nameOf(day) }] });
    expect(() => chosen(unreadable(3))).toThrow("cannot be read");
    expect([chosen(unreadable(1)), chosen(unreadable(3), { atMs: timeOf(2) })]).toEqual([
      [2, true],
      [2, true],
    ]);
  });

  const record = (more: object = {}) => ({ epoch: 3, serial: 5, firmware: [], ...more }) as unknown as StateRecord;
  const incomplete = record({ firmware: [{ shared: false }] });

  test.each([
    [["missing"], {}, "everything"],
    [["present"], {}, "nothing"],
    [["present"], { newerState: "h2 is away" }, "nothing"],
    [["present"], { record: undefined }, "record"],
    [["present"], { record: incomplete }, "record"],
    [["present"], { record: undefined, newerState: "h2 is away" }, "h2 is away"],
    [["missing"], { newerState: "h2 is away" }, "h2 is away"],
    [["missing", "present"], {}, "/0 is lost, but /1 has survived and is newer than the backup"],
    [["missing", "unknown"], {}, "/1 may have survived: it hangs"],
  ])("of all guests treats the disks %j with %j so: %s", (states, more, outcome) => {
    const disks = states.map((is, index) => ({ place: `/${index}`, is, why: "it hangs" }));
    const loss = lossOf({ disks, record: record(), newerState: undefined, ...more } as LossFacts);
    expect(Object.values(loss)).toEqual([outcome]);
  });

  test("of all guests keeps firmware state that is at least as new as the backup's", () => {
    const records = [record(), record({ serial: 4 }), record({ epoch: 4, serial: 1 }), incomplete, undefined];
    expect(records.map((each) => hasNewerFirmware(each, backup(1)))).toEqual([true, false, true, false, false]);
  });
});
