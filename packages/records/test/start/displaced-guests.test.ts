import { expect, test } from "vitest";
import { builtPredecessorDisks, displacedBy, remainingDisplaced } from "../../src/displaced-guests.ts";
import { extended } from "../../src/record-extension.ts";
import type { StoredRecord } from "../../src/state-record.ts";
import { immediately } from "../../src/task.ts";
import { disk, tpm, uuid } from "./fixtures.ts";
import { definition, missing, onDisk, present, silent, startingHost } from "./starting-host.ts";
import { virtualTime } from "./virtual-time.ts";

type Change = Partial<StoredRecord>;

function successorOf(last: StoredRecord, change: Change = {}): StoredRecord {
  const next = onDisk({ uuid: "clone", xml: definition("/vm/clone"), disks: [disk("/vm/clone")], ...change });
  return { ...next, extension: { displaced: displacedBy(next, last) } };
}

function rolledBack(earlier: Change, stated: string | undefined, successor?: Change, places = ["/vm/db"]) {
  const host = startingHost(successorOf(onDisk({ host: "h2", ...earlier }), successor));
  const { world } = host;
  world.files.set("/vm/clone", present("a"));
  world.uuid = stated;
  const before = { places: ["/vm/clone"], isBuilt: false };
  world.promisedDisks = { now: { places, isBuilt: false }, before, planned: places };
  world.onConverge = () => {
    world.defined ??= definition(...places);
  };
  return host;
}

test.each<[string, ...Parameters<typeof rolledBack>]>([
  ["has moved onto an overlay", { disks: [disk("/vm/top", { backing: ["/vm/db"] })] }, uuid],
  ["has its TPM on another host", { host: "h1", disks: [disk("/vm/db", { shared: true })], firmware: [tpm()] }, uuid],
  ["has lost its firmware files to the successor", { firmware: [tpm()] }, uuid, { firmware: [tpm()] }],
  [
    "has left the path that the successor's disk has",
    { disks: [disk("/vm/top", { backing: ["/vm/db"] })] },
    undefined,
    { disks: [disk("/vm/db")] },
  ],
  ["states no UUID", {}, undefined],
  ["states neither a UUID nor a disk", {}, undefined, {}, []],
])("after a reuse of its name, a guest that %s stays off", (_, ...rollback) => {
  const { start, seen, check, finish } = rolledBack(...rollback);
  expect(start).toThrow("another guest has had its name");
  expect(finish(check.dataObstacles(["db1"])).get("db1")?.why).toContain("another guest has had its name");
  expect(seen.steps).toEqual([]);
});

test.each<[string, string, ...Parameters<typeof rolledBack>]>([
  ["the earlier guest, at its home", "/vm/db", { firmware: [tpm()] }, uuid],
  ["the earlier guest, on shared storage", "/vm/db", { host: "h1", disks: [disk("/vm/db", { shared: true })] }, uuid],
  ["the successor", "/vm/clone", {}, "clone"],
  ["a successor that is given the kept disk", "/vm/clone", {}, undefined, {}, ["/vm/clone", "/vm/db"]],
])("a reuse of the name does not hold back %s", (_, place, ...rollback) => {
  const { start, seen } = rolledBack(...rollback);
  start();
  expect(seen.steps).toContain(`start ${place}`);
});

test("the first guest of a name is remembered through many successors, until it runs again", () => {
  let last = onDisk();
  for (let n = 0; n < 40; n += 1) last = successorOf(last, { uuid: `${n}`, disks: [disk(`/vm/${n}`)] });
  expect(last.extension?.displaced).toHaveLength(16);
  expect(last.extension?.displaced?.[0]?.uuid).toBe(uuid);
  expect(displacedBy(onDisk(), last).map((each) => each.uuid)).not.toContain(uuid);
});

test.each([
  ["h1", missing, 0],
  ["h2", missing, 1],
  ["h1", silent, 1],
])("a displaced guest is forgotten only where its disks are known to be gone (%#)", (self, found, count) => {
  const ports = { self, inspectDisks: () => immediately(() => [found]) };
  expect(virtualTime().finish(remainingDisplaced(ports, successorOf(onDisk())))).toHaveLength(count);
});

test.each([
  ["describes the earlier guest", uuid, "running", 1],
  ["describes the successor", "clone", "running", 0],
  ["keeps the earlier guest down", uuid, "down", 0],
] as const)("a running successor causes a warning or not if a new policy %s", (_, stated, wanted, warnings) => {
  const { check, world, seen } = rolledBack({ host: "h1" }, stated);
  world.wanted = wanted;
  check.checkRunning("db1");
  expect(seen.logs.filter(({ text }) => text.includes("not the guest that policy describes"))).toHaveLength(warnings);
});

test("a promise that says nothing about disks holds no guest back", () => {
  const { world, start, seen } = rolledBack({}, undefined);
  world.promisedDisks = undefined;
  start();
  expect(seen.steps).toContain("start /vm/clone");
});

const movedFromBuiltDisk = onDisk({ disks: [disk("/vm/top", { backing: ["/vm/db1.qcow2"], shared: true })] });
const goneFromShare = { ...missing, shared: true };

test.each([
  ["that began on a built disk", movedFromBuiltDisk, present("t", true), ["/vm/top"]],
  ["whose storage is silent", movedFromBuiltDisk, silent, ["/vm/top"]],
  ["whose disks are gone", movedFromBuiltDisk, goneFromShare, []],
  ["that had no built disk", onDisk(), present("a"), []],
])("a new guest with a built disk is or is not mistaken for a displaced guest %s", (_, earlier, found, disks) => {
  const ports = { self: "h1", inspectDisks: () => immediately(() => [found]) };
  expect(virtualTime().finish(builtPredecessorDisks(ports, successorOf(earlier)))).toEqual(disks);
});

test.each([
  ["holds a new guest back while its disks remain", present("t", true), true],
  ["holds a new guest back while its storage is silent", silent, true],
  ["holds no guest back once its disks are gone", goneFromShare, false],
])("after its successor's home has been lost, a displaced guest %s", (_, found, isHeldBack) => {
  const { world, finish, check } = startingHost(extended(successorOf(movedFromBuiltDisk), { off: "deleted" }));
  world.files.set("/vm/top", found);
  world.promisedDisks = { now: { places: [], isBuilt: true }, before: undefined, planned: [] };
  const why = finish(check.dataObstacles(["db1"])).get("db1")?.why ?? "";
  expect(why.includes("another guest has had its name")).toBe(isHeldBack);
});

test.each([
  ["no disks yet", undefined, 2],
  ["another disk", disk("/vm/third"), 2],
  ["another disk on the same template", disk("/vm/third", { backing: ["/vm/db1.qcow2"] }), 2],
  ["its disk", disk("/vm/top"), 1],
  ["an overlay of its disk", disk("/vm/overlay", { backing: ["/vm/top"] }), 1],
  ["the disk that it has left", disk("/vm/db1.qcow2"), 1],
  ["a built disk in another directory", disk("/images/db1.qcow2"), 1],
])("a guest with a displaced one's UUID and %s is or is not that guest", (_, first, count) => {
  expect(displacedBy(onDisk({ disks: first ? [first] : [] }), successorOf(movedFromBuiltDisk))).toHaveLength(count);
});

test("a displaced guest is not held back by the record of its own failed start", () => {
  const { start, seen, world } = startingHost(
    successorOf(successorOf(onDisk({ host: "h2" })), { uuid, disks: [], xml: definition("/vm/db") }),
  );
  world.promisedDisks = { now: { places: ["/vm/db"], isBuilt: false }, before: undefined, planned: ["/vm/db"] };
  start();
  expect(seen.steps).toContain("start /vm/db");
});
