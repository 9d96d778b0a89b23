import { versionAfterRename, versionUnder } from "@berth/claims";
import { describe, expect, test } from "vitest";
import { extended } from "../../src/record-extension.ts";
import type { StoredRecord } from "../../src/state-record.ts";
import { succession } from "../identity/identity-host.ts";
import { domainXml, recordingHost } from "../recorder/recording-host.ts";
import { disk, tpm, uuid } from "./fixtures.ts";
import { definition, onDisk, present, startingHost } from "./starting-host.ts";

type Change = Partial<StoredRecord>;

const clone = onDisk({ uuid: "clone", xml: definition("/vm/clone"), disks: [disk("/vm/clone")] });

/** h2 has set aside the record of db1 on /vm/db, and policy now states that disk. */
function rolledBack(earlier: Change, stated: string | undefined, successor?: Change, places = ["/vm/db"]) {
  const first = onDisk({ host: "h2", applied: true, ...earlier });
  const host = startingHost(succession(first, { ...clone, ...successor }));
  const { world } = host;
  world.displaced.push(first);
  world.files.set("/vm/clone", present("a")).set("/vm/top", present("a"));
  world.uuid = stated;
  world.promisedDisks = { now: { places }, before: undefined, planned: places };
  world.onConverge = () => {
    world.defined ??= definition(...places);
  };
  return { ...host, forecast: () => host.finish(host.check.dataObstacles(["db1"])).get("db1")?.why };
}

const overlaid = { xml: definition("/vm/top"), disks: [disk("/vm/top", { backing: ["/vm/db"] })] };
const keys = (permall: string) => ({ firmware: [tpm({ files: { permall } })] });

describe("after a reuse of its name", () => {
  test.each<[string, string, ...Parameters<typeof rolledBack>]>([
    ["the earlier guest", "/vm/db", {}, uuid],
    ["the earlier guest of another host", "/vm/db", { host: "h1" }, uuid],
    ["an earlier guest that has moved onto an overlay", "/vm/top", overlaid, uuid],
    ["an earlier guest without a stated UUID", "/vm/db", {}, undefined],
    ["the successor", "/vm/clone", {}, "clone"],
    ["a successor that is given the kept disk", "/vm/clone", {}, undefined, {}, ["/vm/clone", "/vm/db"]],
  ])("%s starts from its own record", (_, place, ...rollback) => {
    const { start, seen, forecast } = rolledBack(...rollback);
    expect(forecast()).toBeUndefined();
    start();
    expect(seen.steps.slice(-3)).toEqual([`define ${place}`, "converge", `start ${place}`]);
  });

  test("a guest gets its firmware state back, although its successor has written the same file", () => {
    const { start, seen, world } = rolledBack(keys("own"), uuid, keys("successor's"));
    world.files.set("/tpm", present("t"));
    start();
    expect(seen.installed.map(({ files }) => files)).toEqual([{ permall: "own" }]);
  });

  test("a guest's definition replaces that of its successor", () => {
    const { start, seen, world } = rolledBack({}, uuid, { host: "h2", applied: true });
    Object.assign(world, { inactive: [{ name: "db1", uuid: "clone" }], defined: clone.xml });
    start();
    expect(seen.steps.filter((step) => step !== "record at home")).toEqual([
      "undefine db1",
      "define /vm/db",
      "converge",
      "start /vm/db",
    ]);
  });

  test("the successor's domain is no obstacle on its home if policy states the earlier guest's UUID", () => {
    const { check, world } = rolledBack({}, uuid, { host: "h2", applied: true });
    world.inactive = [{ name: "db1", uuid: "clone" }];
    expect(check.leftovers("db1")).toEqual({ superseded: world.inactive });
  });

  test("a guest is refused on a host that has another file at its disk's path", () => {
    const { start, world } = rolledBack({ host: "h1" }, uuid);
    world.files.set("/vm/db", present("other"));
    expect(start).toThrow("/vm/db is not the disk that it last wrote");
  });

  test.each<[string, Change, boolean]>([
    ["another guest has had its name", {}, false],
    [
      "a later guest of its name has used files of it",
      { host: "h2", disks: [disk("/vm/clone"), disk("/vm/db")] },
      true,
    ],
  ])("a guest stays off until an operator accepts that %s", (why, successor, hasRecord) => {
    const { start, seen, world, check, forecast } = rolledBack({}, uuid, successor);
    if (!hasRecord) world.displaced.pop();
    expect(start).toThrow(why);
    expect([forecast(), seen.steps]).toEqual([expect.stringMatching(`${why}.*accept-data`), []]);
    check.accept("db1", "root", false);
    start();
    expect(seen.steps.at(-1)).toBe("start /vm/db");
  });

  test("a disposable guest starts without its record", () => {
    const { start, seen, world } = rolledBack({}, uuid);
    world.displaced.pop();
    world.isDisposable = true;
    start();
    expect(seen.steps.at(-1)).toBe("start /vm/db");
  });

  test("a guest that is to stay off gets its definition and firmware state back on its home", () => {
    const first = onDisk({ host: "h2", ...keys("own"), extension: { off: "wanted", isReturning: true } });
    const { world, seen, sequence, finish } = startingHost(first);
    world.wanted = "down";
    finish(sequence.redefine("db1"));
    expect(seen.steps).toEqual(["install /tpm", "define /vm/db", "record at home"]);
  });

  test("a promise that says nothing about disks means the successor", () => {
    const { world, start, seen } = rolledBack({}, undefined);
    world.promisedDisks = undefined;
    start();
    expect(seen.steps).toContain("start /vm/clone");
  });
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

test("a new guest with another first disk gets none of a removed guest's definition", () => {
  const { world, start, seen } = startingHost(onDisk({ ...keys("own"), extension: { off: "removed" } }));
  world.files.set("/vm/new", present("new"));
  world.promisedDisks = { now: { places: ["/vm/new"] }, before: undefined, planned: ["/vm/db"] };
  world.inactive = [{ name: "db1", uuid }];
  world.onConverge = () => Object.assign(world, { defined: definition("/vm/new") });
  start();
  expect(seen.steps).toEqual(["undefine db1", "converge", "start /vm/new"]);
});

describe("a guest that release 0.5.0 has displaced", () => {
  const summary = { uuid, host: "h2", disks: ["/vm/db"], earlierDisks: [], hasStatedDisks: true, firmware: [] };

  test.each<[string, Change]>([
    ["a clone", {}],
    ["a guest with the same derived UUID", { uuid }],
    ["the record of its own failed start", { uuid, disks: [] }],
  ])("returns on its home after %s", (_, successor) => {
    const { start, seen, world } = rolledBack({}, undefined);
    const displaced = [{ ...summary, intactOn: "its host" as const }];
    world.records.set("db1", extended({ ...clone, ...successor, epoch: 2 }, { displaced }));
    start();
    expect(seen.steps.slice(-3)).toEqual(["define /vm/db", "converge", "start /vm/db"]);
  });
});

describe("a guest that is renamed on its home, where another guest's domain has its new name", () => {
  const extension = { formerNames: ["old"], renamedFrom: "old", formerUuids: ["clone"] };
  const leftover = clone.xml.replace("</name>", "</name><uuid>clone</uuid>");

  test.each([uuid, undefined])("starts from its record if policy states the UUID %s", (stated) => {
    const { world, start, seen } = startingHost(onDisk({ host: "h2", applied: true, extension }));
    Object.assign(world, { uuid: stated, defined: leftover, inactive: [{ name: "db1", uuid: "clone" }] });
    start();
    expect(seen.steps).toEqual(["undefine db1", "define /vm/db", "converge", "start /vm/db"]);
  });

  test.each([true, false])("is not recorded from that domain (owned: %s)", (isOwned) => {
    const held = onDisk({ epoch: 4, applied: true, extension: { ...extension, off: "stopped" } });
    const { world, poll, change, advance, records } = recordingHost([held]);
    Object.assign(world, { wanted: "down", inactive: leftover }, !isOwned && { view: { owned: false } });
    poll("off");
    change();
    advance(1_000);
    expect(records.get("db1")).toMatchObject({ uuid, disks: held.disks });
  });
});

test("the owner does not replace a version that a rename requires by that of the name's earlier guest", () => {
  const held = { ...clone, epoch: 3, applied: true, xml: domainXml().replace(uuid, "clone") };
  const { world, poll, change, seen } = recordingHost([held]);
  const version = versionAfterRename(held, versionUnder("old", { epoch: 2, serial: 1, host: "h2" }));
  world.view = { ...world.view, record: { version, isPending: false } };
  Object.assign(world, { promisedUuid: uuid, inactive: held.xml });
  poll("off");
  change();
  expect(seen.recorded).toEqual([]);
});

test("a start asks the peers for the former name's record that its register requires", () => {
  const { start, seen } = startingHost();
  expect(() => start(versionUnder("old", clone))).toThrow("it has had the name old, and the last record of that name");
  expect(seen.requests[0]).toBe("db1,old");
});

test("a restarted owner does not record its successor's firmware state for a guest that has yet to return", () => {
  const held = onDisk({ epoch: 4, ...keys("own"), extension: { off: "wanted", isReturning: true } });
  const { poll, records } = recordingHost([held]);
  poll("off");
  expect(records.get("db1")).toEqual(held);
});
