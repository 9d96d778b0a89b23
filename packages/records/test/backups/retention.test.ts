import { describe, expect, test } from "vitest";
import type { Backup, Catalog } from "../../src/backups/catalog.ts";
import { expiredFolders } from "../../src/backups/retention.ts";
import { backup, catalogOf, chain, damaged, hourMs, nameOf, timeOf, verified } from "./example-backups.ts";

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

  test("keeps only the first full backup of a month if chains end sooner", () => {
    const backups = [backup(1, 0.5), backup(2), backup(3), ...chain(60, 63)];
    const retention = { keepDays: 3, keepMonths: 3, endsChains: true };
    expect(expiredFolders(catalogOf(backups), retention, timeOf(63)).map(({ name }) => name)).toEqual(
      [3, 1].map(nameOf),
    );
    expect(expired(backups, 63, 3)).toEqual([1]);
    const rotten = [backup(1, undefined, damaged), ...backups.slice(1)];
    expect(expiredFolders(catalogOf(rotten), retention, timeOf(63)).map(({ name }) => name)).toEqual([nameOf(3)]);
  });

  test("thins a backup only once its time has passed", () => {
    const thinned = (laterMs: number) => {
      const quarter = backup(1, undefined, { isScheduled: true, level: 0 });
      const catalog = catalogOf([quarter, backup(2, undefined, { createdMs: timeOf(1) + laterMs })]);
      return expiredFolders(catalog, { keepDays: 3, keepMonths: 0 }, timeOf(2)).length;
    };
    expect([thinned(6 * hourMs), thinned(6 * hourMs + 1)]).toEqual([0, 1]);
  });

  test("keeps a guest's last verified backup and its last good one", () => {
    const old = [backup(1, undefined, verified), backup(2), backup(3)];
    const rotten = [10, 11, 12].map((day) => backup(day, undefined, damaged));
    expect(expired([...old, ...rotten], 12)).toEqual([2]);
  });

  test.each(["first", "second"])(
    "keeps the last backup of a deleted guest beside those of its successor in the series %s",
    (series) => {
      const successor = chain(10, 13).map((each) => ({ ...each, series, owner: "u.next" }));
      expect(expired([backup(1), backup(2), ...successor], 13)).toEqual([1]);
    },
  );

  test("keeps the last backup of each guest that has had the name", () => {
    const backups = ["a", "a", "b", "b", "db"].map((id, index) => backup(index + 1, undefined, { owner: `u.${id}` }));
    expect(expired([...backups, ...chain(10, 13)], 13)).toEqual([5, 3, 1]);
  });

  test.each([null, undefined])("never expires a backup whose guest is %s", (owner) => {
    const unassigned = [1, 2].map((day) => backup(day, undefined, { owner }));
    expect(expired([...unassigned, backup(3), ...chain(10, 13)], 13)).toEqual([3]);
  });

  test("expires nothing merely because the clock has jumped", () => {
    const daily = [1, 2, 3].map((day) => backup(day));
    expect(expired(daily, 4_000)).toEqual([]);
    expect(expired([...daily, backup(4_000)], 4_000)).toEqual([1]);
    expect(expired([...daily, ...chain(4_000, 4_005)], 5)).toEqual([]);
  });

  test("leaves a guest alone whose chain may be hidden by an unreadable manifest", () => {
    const unreadable = [{ uuid: "u", name: nameOf(7), createdMs: timeOf(7) }];
    expect(expired([...chain(1, 3), ...chain(4, 6)], 6, 0, { unreadable })).toEqual([]);
  });

  test("deletes an abandoned folder after a day, unless a backup is based on it", () => {
    const unfinished = [1, 4, 6].map((day) => ({ uuid: "u", name: nameOf(day), modifiedMs: timeOf(day) }));
    expect(expired([backup(5, 4)], 6, 0, { unfinished })).toEqual([nameOf(1)]);
  });

  test("counts neither the exact limits nor the backups of the future as passed", () => {
    const at = (backups: readonly Backup[], nowMs: number, more: Partial<Catalog> = {}) =>
      expiredFolders(catalogOf(backups, more), { keepDays: 1, keepMonths: 0 }, nowMs).length;
    const two = [backup(1), backup(2)];
    expect([at(two, timeOf(2)), at(two, timeOf(2) + 1)]).toEqual([0, 1]);
    expect([at([backup(1), backup(3)], timeOf(3) - 1), at([backup(1), backup(3)], timeOf(3))]).toEqual([0, 1]);
    const unfinished = [{ uuid: "u", name: nameOf(1), modifiedMs: timeOf(1) }];
    expect([at([], timeOf(2), { unfinished }), at([], timeOf(2) + 1, { unfinished })]).toEqual([0, 1]);
    expect(at([], timeOf(9), { unfinished, unreadable: [{ uuid: "u", name: nameOf(2), createdMs: timeOf(2) }] })).toBe(
      0,
    );
  });
});
