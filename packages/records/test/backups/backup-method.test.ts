import { describe, expect, test } from "vitest";
import {
  bitmapName,
  type DiskFacts,
  distrustsBitmaps,
  lineageOf,
  methodFor,
  type NextBackup,
  suspectBackups,
} from "../../src/backups/backup-method.ts";
import { type BackedUpDisk, type Backup, GuestBackups, levels } from "../../src/backups/catalog.ts";
import { expiredFolders } from "../../src/backups/retention.ts";
import { backup, catalogOf, damaged, disk, hourMs, nameOf, timeOf } from "./example-backups.ts";

const scanned = { ...disk, method: "scan", scannedMs: timeOf(1) } as const;
const saved = (day: number, parentDay?: number, more: Partial<Backup> = {}, ofDisk: Partial<BackedUpDisk> = {}) =>
  backup(day, parentDay, { disks: [{ ...scanned, ...ofDisk }], ...more });
const days = (last: number) => Array.from({ length: last }, (_, index) => saved(index + 1, index || undefined));

function lineage(all: readonly Backup[], day: number, more: Partial<NextBackup> = {}) {
  const [nowMs, backups] = [timeOf(day), new GuestBackups(all)];
  const next = { name: nameOf(day), nowMs, dailySlotMs: nowMs, isFull: false, isFrequent: false, chainDays: undefined };
  return lineageOf(backups, backups.all[0], { ...next, disks: [disk], ...more });
}

describe("the next backup", () => {
  const parent = (...args: Parameters<typeof lineage>) => lineage(...args).base[0]?.serial;

  test.each<[string, Parameters<typeof lineage>, number | undefined]>([
    ["of the next night", [days(2), 3], 2],
    ["of a grown disk", [days(2), 3, { disks: [{ ...disk, bytes: 2 }] }], 2],
    ["within the retention", [days(2), 3, { chainDays: 3 }], 2],
    ["by command, on the day that the chain ends", [days(2), 3, { chainDays: 1, dailySlotMs: timeOf(2) }], 2],
    ["of a guest without backups", [[], 3], undefined],
    ["of the next month", [days(2), 32], undefined],
    ["after the retention", [days(2), 3, { chainDays: 2 }], undefined],
    ["that is to be full", [days(2), 3, { isFull: true }], undefined],
    ["of a shrunk disk", [days(2), 3, { disks: [{ ...disk, bytes: 0 }] }], undefined],
    ["of another disk", [days(2), 3, { disks: [{ ...disk, target: "sda" }] }], undefined],
    ["of one more disk", [days(2), 3, { disks: [disk, { ...disk, target: "vdb" }] }], undefined],
    ["after damage", [[saved(1, undefined, damaged), saved(2, 1)], 3], undefined],
    ["after one of release 0.5.0", [[backup(1), saved(2, 1)], 3], undefined],
  ])("%s has the right parent", (_, args, serial) => expect(parent(...args)).toBe(serial));

  test("is audited against the last chain even if it is full, unless that chain is of no use", () => {
    expect(lineage(days(2), 32).since).toHaveLength(2);
    expect(lineage([backup(1)], 2)).toEqual({ level: levels.day, base: [], since: [] });
  });

  test("of a guest that is backed up daily is never thinned", () => {
    const sameDay = { dailySlotMs: timeOf(2), nowMs: timeOf(2) + 1 };
    expect(lineage(days(2), 2, sameDay).level).toBe(levels.day);
    expect(lineage(days(2), 2, { ...sameDay, isFrequent: true }).level).toBe(levels.quarter);
  });

  test("ends a chain of 60 files", () => {
    const many = Array.from({ length: 60 }, (_, index) =>
      saved(1, undefined, { name: `202701${index}`, serial: index, parent: index ? `202701${index - 1}` : undefined }),
    );
    expect([parent(many.slice(0, 59), 2), parent(many, 2)]).toEqual([58, undefined]);
  });
});

test("backups every 15 minutes are thinned by deletions alone, and each day and each command keeps one", () => {
  let all: Backup[] = [];
  const retention = { keepDays: 5, keepMonths: 0, endsChains: true };
  const endMs = timeOf(13);
  for (let [nowMs, serial] = [timeOf(1), 1]; nowMs <= endMs; nowMs += hourMs / 4, serial += 1) {
    const [backups, name] = [new GuestBackups(all), `202701-${serial}`];
    const dailySlotMs = nowMs - ((nowMs - timeOf(1)) % (24 * hourMs));
    const next = { name, nowMs, dailySlotMs, isFull: false, isFrequent: true, chainDays: 5, disks: [disk] };
    const { level, base, since } = lineageOf(backups, backups.all[0], next);
    expect([...since, ...base]).toEqual(backups.all[0] ? backups.chainOf(backups.all[0]) : []);
    const isScheduled = nowMs !== timeOf(9) + 3.25 * hourMs;
    all.push(saved(1, undefined, { name, serial, createdMs: nowMs, parent: base[0]?.name, level, isScheduled }));
    const expired = expiredFolders(catalogOf(all), retention, nowMs).map((folder) => folder.name);
    all = all.filter((each) => !expired.includes(each.name));
  }
  const [backups, hoursAgo] = [new GuestBackups(all), all.map(({ createdMs }) => (endMs - createdMs) / hourMs)];
  expect(all.filter((each) => backups.problemOf(each) !== undefined)).toEqual([]);
  expect(hoursAgo.filter((hours) => hours <= 6)).toHaveLength(25);
  expect(hoursAgo.filter((hours) => hours > 6 && hours <= 48)).toHaveLength(42);
  expect(hoursAgo.filter((hours) => hours > 48)).toEqual([168, 144, 120, 96, 95, 94, 93, 92.75, 72]);
});

describe("a disk is read", () => {
  const last = saved(2, 1, {}, { stamps: ["file"] });
  const bitmap = { name: bitmapName(last), isRecording: true, isInconsistent: false };
  const running = { ...disk, nowMs: timeOf(3), bitmaps: [bitmap], stoppedEpoch: undefined, alwaysScans: false };
  const stopped = { bitmaps: [], stoppedEpoch: last.record?.epoch, stamps: ["file"] };
  const method = (facts: Partial<DiskFacts>, base = [last, saved(1)], since: Backup[] = []) =>
    methodFor({ level: 0, base, since }, { ...running, ...facts });
  const listing = (bytes: number) => ({ ...last, files: { "vda.blocks": { bytes } } });

  test.each<[string, string, ...Parameters<typeof method>]>([
    ["bitmap", "with the last backup's bitmap", {}],
    ["bitmap", "with that bitmap, onto an earlier parent", {}, [saved(1)], [last]],
    ["bitmap", "right after a scan", { nowMs: timeOf(1) }],
    ["audit", "a week after the last scan", { nowMs: timeOf(8) }],
    ["audit", "if that scan is in the future", { nowMs: timeOf(0) }],
    ["audit", "for a full backup", {}, [], [last]],
    ["scan", "for a first backup", {}, []],
    ["scan", "without a bitmap", { bitmaps: [] }],
    ["scan", "with the bitmap of an earlier backup", { bitmaps: [{ ...bitmap, name: bitmapName(saved(1)) }] }],
    ["scan", "with a bitmap that does not record", { bitmaps: [{ ...bitmap, isRecording: false }] }],
    ["scan", "with an inconsistent bitmap", { bitmaps: [{ ...bitmap, isInconsistent: true }] }],
    ["scan", "after a bitmap has missed a write", {}, [{ ...last, distrustsBitmaps: true }]],
    ["scan", "if the last backup is suspect", {}, [{ ...last, isSuspect: true }]],
    ["scan", "if the last backup lacks it", { target: "vdb" }],
    ["scan", "if it has grown since the last backup", { bytes: 2 }, [saved(1, undefined, {}, { bytes: 2 })], [last]],
    ["scan", "if it has grown since the parent", {}, [saved(1, undefined, {}, { bytes: 0 })], [last]],
    ["scan", "if its promise says so", { alwaysScans: true }],
    ["unchanged", "if its guest is off and its files are the same", stopped],
    ["unchanged", "then, onto a parent that has the same data", stopped, [saved(1)], [listing(0)]],
    ["scan", "then, onto a parent that has other data", stopped, [saved(1)], [listing(20)]],
    ["scan", "then, a week after the last scan", { ...stopped, nowMs: timeOf(8) }],
    ["scan", "if its stopped guest has run meanwhile", { ...stopped, stoppedEpoch: 99 }],
    ["scan", "if a file of its stopped guest has changed", { ...stopped, stamps: ["other"] }],
    ["scan", "if its stopped guest has no files", { ...stopped, stamps: undefined }, [saved(2)]],
  ])("by the method %s %s", (expected, _, ...args) => expect(method(...args)).toBe(expected));
});

test("a missed write makes those backups suspect that have relied on the last scan", () => {
  const after = (day: number, method: BackedUpDisk["method"], scanDay: number) =>
    saved(day, day - 1, {}, { method, scannedMs: timeOf(scanDay) });
  const own = [after(5, "unchanged", 3), after(4, "bitmap", 3), after(3, "audit", 3), after(2, "bitmap", 1), saved(1)];
  expect(suspectBackups(own, "vda").map(({ serial }) => serial)).toEqual([5, 4]);
  expect(suspectBackups(own, "vdb")).toEqual([]);
});

test("a guest's bitmaps stay distrusted for as long as any of its backups shows a miss", () => {
  const after = (more: Partial<Backup>) => distrustsBitmaps([saved(2, 1), saved(1, undefined, more)]);
  expect([after({}), after({ isSuspect: true }), after({ distrustsBitmaps: true })]).toEqual([false, true, true]);
});
