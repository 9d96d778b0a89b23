import { describe, expect, test } from "vitest";
import type { Catalog } from "../../src/backups/catalog.ts";
import { chooseBackup, hasNewerFirmware, type LossFacts, lossOf } from "../../src/backups/restore-rules.ts";
import type { StateRecord } from "../../src/state-record.ts";
import { backup, catalogOf, chain, damaged, db, disk, nameOf, timeOf } from "./example-backups.ts";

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
    expect(hasNewerFirmware(record(), backup(1, undefined, { record: undefined }))).toBe(true);
    expect(hasNewerFirmware(record({ epoch: 2, serial: 9 }), backup(1))).toBe(false);
  });

  test("takes the newest backup of a name that several guests have had, whatever their serials", () => {
    const other = backup(2, undefined, { uuid: "v", serial: 9 });
    const setBack = backup(1, undefined, { serial: 4 });
    const choice = { identity: undefined };
    expect(chosen(catalogOf([other, backup(3)]), choice)).toEqual([3, false]);
    expect(chosen(catalogOf([backup(3), setBack]), choice)).toEqual([4, false]);
    expect(() => chosen(catalogOf([other]), { ...choice, guest: "web" })).toThrow("web has no backup");
  });

  test("heeds only the unreadable manifests of later backups of the same guest", () => {
    expect(chosen(catalogOf([backup(2)], { unreadable: [{ uuid: "u", name: nameOf(2) }] }))).toEqual([2, true]);
    expect(chosen(catalogOf([backup(2)], { unreadable: [{ uuid: "v", name: nameOf(3) }] }))).toEqual([2, true]);
  });
});
