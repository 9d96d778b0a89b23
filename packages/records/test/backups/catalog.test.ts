import { describe, expect, test } from "vitest";
import { type Backup, GuestBackups, type GuestIdentity } from "../../src/backups/catalog.ts";
import { backup, chain, damaged, db, disk, nameOf, verified } from "./example-backups.ts";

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

  test("are found by its id wherever its disks are, and a path counts for nothing against an id", () => {
    const count = (guest: Partial<GuestIdentity>, more: Partial<Backup> = {}) =>
      new GuestBackups([backup(1, undefined, { guestId: "a", ...more })]).of({ ...db, ...guest }).length;
    const [elsewhere, replaced] = [{ place: "/srv/copy" }, { shared: false }].map((change) => ({
      disks: [{ ...disk, ids: ["inode 2"], ...change }],
    }));
    expect(count({ id: "a", ...elsewhere })).toBe(1);
    expect(count({ id: "a", ...elsewhere }, { precedesDeletion: true })).toBe(0);
    expect([count({ id: "b", ...replaced }), count({ id: "b", ...elsewhere, earlierPlaces: [disk.place] })]).toEqual([
      0, 0,
    ]);
    expect(count({ id: "b" })).toBe(1);
  });

  test("do not pass to a successor that has moved from the same path, or has the old disk as a further one", () => {
    const other = { ...disk, place: "/srv/other.qcow2" };
    expect(own({ disks: [other], earlierPlaces: [disk.place], deletedEpoch: 3 })).toBe(0);
    expect(own({ disks: [other, { ...disk, target: "vdb" }] })).toBe(0);
    expect(own({ disks: [{ ...disk, target: "sda" }] })).toBe(1);
  });

  test("do not include those that a deleted guest made before its first run", () => {
    const serials = (backups: readonly Backup[]) =>
      new GuestBackups(backups).of({ ...db, deletedEpoch: 3 }).map(({ serial }) => serial);
    const unrecorded = (day: number, afterEpoch?: number) => backup(day, undefined, { record: undefined, afterEpoch });
    expect(serials([unrecorded(1), backup(2), unrecorded(3)])).toEqual([3]);
    expect(serials([unrecorded(1, 0), unrecorded(2, 3)])).toEqual([2]);
  });

  test("pass a deletion that kept the disks only to a guest with the same file", () => {
    const file = (inode: string) => ({ ...disk, shared: false, ids: [inode], inode });
    const backups = new GuestBackups([backup(1, undefined, { disks: [file("1")], precedesDeletion: true })]);
    const count = (guest: Partial<GuestIdentity>) => backups.of({ ...db, ...guest }).length;
    expect([count({ disks: [file("1")] }), count({ disks: [file("2")] })]).toEqual([1, 0]);
    expect(count({ disks: [{ ...file("2"), place: "/srv/other.qcow2" }], earlierPlaces: [disk.place] })).toBe(0);
    const later = new GuestBackups([...backups.all, backup(2, undefined, { series: "second", disks: [file("2")] })]);
    expect(later.of({ ...db, disks: [file("3")] }).map(({ serial }) => serial)).toEqual([2]);
  });

  test("return to a deleted guest that is restored from one of them", () => {
    const restored = { disks: [{ ...disk, place: "/srv/restored.qcow2" }], deletedEpoch: 3 };
    expect([own({ ...restored, restoredSeries: ["first"] }), own({ ...restored, restoredSeries: ["x"] })]).toEqual([
      1, 0,
    ]);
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
