import { describe, expect, test } from "vitest";
import { GuestBackups } from "../../src/backups/catalog.ts";
import { backup, damaged, db, disk, nameOf, verified } from "./example-backups.ts";

describe("a guest's backups", () => {
  test("are found by its id alone, whatever their disks and series", () => {
    const moved = { series: "second", disks: [{ ...disk, place: "/srv/copy" }] };
    const others = [backup(3, undefined, { owner: "u.other" }), backup(4, undefined, { owner: null })];
    const backups = new GuestBackups([backup(1), backup(2, undefined, moved), ...others]);
    expect(backups.of(db).map(({ serial }) => serial)).toEqual([2, 1]);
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
});
