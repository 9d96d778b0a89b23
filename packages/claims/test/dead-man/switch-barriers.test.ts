import { describe, expect, test } from "vitest";
import {
  beginsSwitch,
  hasUnmarkedSwitch,
  type LiveDisks,
  liveDisksIn,
  type SwitchWatch,
  wantedBarriers,
  withRecord,
} from "../../src/index.ts";

const version = (serial: number) => ({ epoch: 1, serial, host: "h1" });
const record = (serial: number, place: string, firmwareStamp = "old") => ({
  version: version(serial),
  disks: [{ target: "vda", place }],
  image: place,
  firmwareStamp,
});
const watch = (more: Partial<SwitchWatch> = {}): SwitchWatch => ({
  ...{ guest: "db", uuid: "u", firmware: [], isInOwnJob: false, records: [record(1, "/a")] },
  ...more,
});
const on = (place: string, more = {}, isSnapshotting = false): LiveDisks => ({
  disks: [
    { target: "vdb", place: "/other" },
    { target: "vda", place, ...more },
  ],
  isSnapshotting,
});
const barrier = (serial: number, switches: readonly object[], isFirmwareNewer = false) => ({
  version: 1,
  uuid: "u",
  record: version(serial),
  switches,
  isFirmwareNewer,
});
const toB = { target: "vda", from: "/a", to: "/b" };
const wanted = (...args: Parameters<typeof wantedBarriers>) => Object.fromEntries(wantedBarriers(...args));

describe("a barrier is wanted", () => {
  test.each([
    ["after a switch", on("/b"), { ...toB, isDone: true }],
    ["while a block job can pivot", on("/a", { mirror: "/b" }), toB],
    ["while a snapshot is made", on("/a", {}, true), { target: "vda", from: "/a" }],
  ])("%s, unless one of Berth's jobs does that", (_, live, expected) => {
    expect(wanted(watch(), live, undefined)).toStrictEqual({ "/a": barrier(1, [expected]) });
    expect(wanted(watch({ isInOwnJob: true }), live, undefined)).toEqual({});
  });

  test("for the newest record that lacks the change, until a majority has a later one", () => {
    const records = [record(1, "/a"), record(2, "/a"), record(3, "/b")];
    expect(wanted(watch({ records }), on("/b"), undefined)).toEqual({ "/a": barrier(2, [{ ...toB, isDone: true }]) });
  });

  test("for a disk that was attached since the record", () => {
    const records = [{ ...record(1, "/a"), targets: ["vda"] }];
    expect(wanted(watch({ records }), on("/a"), undefined)).toEqual({
      "/a": barrier(1, [{ target: "vdb", to: "/other" }]),
    });
  });

  test("for overdue firmware state, also during one of Berth's jobs", () => {
    const records = [record(1, "/a"), record(2, "/a", "new")];
    expect(wanted(watch({ records, isInOwnJob: true }), on("/a"), "new")).toEqual({ "/a": barrier(1, [], true) });
  });
});

test("no barrier is wanted for an unchanged disk, an unplugged one, or a guest without a shared file", () => {
  expect(wanted(watch(), on("/a"), undefined)).toEqual({});
  expect(wanted(watch(), { disks: [], isSnapshotting: true }, undefined)).toEqual({});
  const { image: _, ...onDevice } = record(1, "/a");
  expect(wanted(watch({ records: [onDevice] }), on("/b"), "new")).toEqual({});
});

test("the watched records begin with the confirmed one, and have each version once", () => {
  const [first, second, third] = [record(1, "/a"), record(2, "/a"), record(3, "/b")];
  expect(withRecord([first, second], third, undefined)).toEqual([first, second, third]);
  expect(withRecord([first, second], third, version(2))).toEqual([second, third]);
  expect(withRecord([second, record(3, "/b", "older")], third, version(3))).toEqual([third]);
});

test("the disks of a status file are read without their backing images", () => {
  const status = (state: string) => `<domstatus state='${state}' pid='1'><job type='none' async='snapshot'/>
    <blockjobs active='yes'><blockjob type='copy'><disk dst='vda' mirror='yes'/></blockjob></blockjobs>
    <domain><devices>
      <disk type='file'><source file='/a&amp;b' index='2'/><backingStore><source file='/base'/></backingStore>
        <mirror type='network' job='copy'><source protocol='rbd' name='vms/db'/></mirror><target dev='vda'/></disk>
      <disk type='volume'><source pool='fast' volume='db'/><target dev='vdb'/></disk>
      <disk type='block'><source dev='/dev/vg/db'/><target dev='vdc'/></disk>
      <disk type='file'><source file='/seed'/><target dev='vdz'/><readonly/></disk>
      <disk type='file' device='cdrom'><target dev='sda'/></disk>
    </devices></domain></domstatus>`;
  expect(liveDisksIn(status("running"))).toEqual({
    disks: [
      { target: "vda", place: "/a&b", mirror: "vms/db" },
      { target: "vdb", place: "fast/db" },
      { target: "vdc", place: "/dev/vg/db" },
    ],
    isSnapshotting: true,
  });
  expect(liveDisksIn(status("paused")).isSnapshotting).toBe(false);
});

describe("a guest without an image file", () => {
  const { image: _, ...onDevice } = record(1, "/dev/a");
  test.each([
    ["must pause after a switch", { records: [onDevice] }, on("/b"), true],
    ["must pause while an earlier record may be the last", { records: [onDevice, record(2, "/b")] }, on("/b"), true],
    ["must pause after a disk was attached", { records: [{ ...onDevice, targets: ["vda"] }] }, on("/dev/a"), true],
    ["runs on its recorded disks", { records: [onDevice] }, on("/dev/a"), false],
    ["runs during a block job", { records: [onDevice] }, on("/dev/a", { mirror: "/b" }), false],
    ["runs if its record names the job", { records: [{ ...onDevice, isSwitching: true as const }] }, on("/b"), false],
    ["runs in one of Berth's jobs", { records: [onDevice], isInOwnJob: true }, on("/b"), false],
    ["runs once a barrier can be written", { records: [record(1, "/a")] }, on("/b"), false],
    ["runs if its record is that of a stop", { records: [{ ...onDevice, disks: [], targets: [] }] }, on("/b"), false],
  ])("%s", (_, more, live, expected) => expect(hasUnmarkedSwitch(watch(more), live, false)).toBe(expected));
});

test("a guest whose barrier cannot be written must pause after a switch", () => {
  expect([on("/a"), on("/b")].map((live) => hasUnmarkedSwitch(watch(), live, true))).toEqual([false, true]);
});

test.each([
  ["a snapshot", on("/a"), on("/a", {}, true), true],
  ["a snapshot that was not seen in progress", on("/a"), on("/b"), true],
  ["a block job", on("/a"), on("/a", { mirror: "/b" }), true],
  ["no change", on("/a"), on("/a"), false],
  ["the end of a snapshot", on("/a", {}, true), on("/b"), false],
  ["the pivot of a block job", on("/a", { mirror: "/b" }), on("/b"), false],
])("only a new switch counts as begun: %s", (_, before, after, expected) => {
  expect(beginsSwitch(before, after)).toBe(expected);
});
