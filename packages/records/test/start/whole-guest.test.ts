import { describe, expect, test } from "vitest";
import type { RecordedBase } from "../../src/record-extension.ts";
import { disk, tpm, uuid } from "./fixtures.ts";
import { definition, missing, onDisk, present, silent, startingHost } from "./starting-host.ts";

const file = (id: string, modifiedMs = 1, bytes = 9) => ({ ...present(id), stamp: { bytes, modifiedMs } });

describe("a backing image", () => {
  const written: RecordedBase = { path: "/vm/base", shared: false, ids: ["base"], isWritten: true };
  const template: RecordedBase = {
    path: "/vm/base",
    shared: false,
    ids: ["base"],
    stamp: { bytes: 9, modifiedMs: 1 },
    digest: "same",
  };

  test.each([
    ["the same file, without being read", template, file("base"), undefined, undefined],
    ["an identical copy", template, file("copy"), "same", undefined],
    ["a touched file", template, file("base", 2), "same", undefined],
    ["a file overwritten in place", template, file("base", 2), "other", "is not the image"],
    ["another template", template, file("copy"), "other", "is not the image"],
    ["a file of another size", template, file("copy", 1, 8), undefined, "is not the image"],
    ["a copy that is still being read", template, file("copy"), undefined, "has not been compared"],
    ["the file that the guest wrote", written, file("base", 2), undefined, undefined],
    ["a copy of what the guest wrote", written, file("copy"), "same", "is not the image"],
    [
      "the share that its owner could not inspect",
      { ...written, shared: true, ids: [] },
      { ...file("base"), shared: true },
      undefined,
      undefined,
    ],
    [
      "a local file that its owner could not inspect",
      { ...written, ids: [] },
      { ...file("base"), shared: true },
      undefined,
      "is not the image",
    ],
    ["no file", template, missing, undefined, "is missing"],
    ["on hung storage", template, silent, undefined, "cannot be checked"],
  ])("is checked against the record if it is %s", (_, base, found, digest, problem) => {
    const { world, start, seen, check, finish } = startingHost(
      onDisk({ disks: [disk("/vm/db", { backing: ["/vm/base"] })], extension: { bases: [base] } }),
    );
    world.files.set("/vm/base", found);
    if (digest !== undefined) world.digests.set("/vm/base", digest);
    expect(finish(check.baseObstacles("db1"))).toHaveLength(problem ? 1 : 0);
    expect(finish(check.dataObstacles(["db1"])).get("db1")?.isUnknown).toBe(
      problem && /compared|checked/.test(problem),
    );
    if (problem === undefined) start();
    else expect(start).toThrow(`its backing image /vm/base ${problem}`);
    expect(seen.steps.includes("start /vm/db")).toBe(problem === undefined);
  });
});

describe("a newer overlay", () => {
  test.each([
    ["that was committed", { retired: [{ path: "/vm/overlay", modifiedMs: 50_000 }] }, false],
    ["that was committed and written again", { retired: [{ path: "/vm/overlay", modifiedMs: 1 }] }, true],
    ["that a backup left", { backupFiles: ["/vm/overlay"] }, false],
  ])("blocks a start only if it may hold newer data: one %s", (_, extension, blocks) => {
    const { world, check, finish } = startingHost(onDisk({ extension }));
    world.overlays.set("/vm/db", ["/vm/overlay"]);
    world.files.set("/vm/overlay", file("overlay", 50_000));
    expect(finish(check.checkChain("db1", definition("/vm/db"))).obstacle !== undefined).toBe(blocks);
  });

  test.each([
    ["h2", ["/vm/db"], false],
    ["h2", [], true],
    ["h1", ["/vm/db"], true],
  ])("is left only by its owner's revert to a snapshot: %s, %j", (host, revertsTo, blocks) => {
    const disks = [disk("/vm/overlay", { backing: ["/vm/db"] })];
    const { world, check, finish } = startingHost(
      onDisk({ host, applied: true, disks, extension: { history: { packed: "x", revertsTo } } }),
    );
    world.overlays.set("/vm/db", ["/vm/overlay"]);
    expect(finish(check.checkChain("db1", definition("/vm/db"))).obstacle !== undefined).toBe(blocks);
  });
});

describe("a guest that was stopped on another host", () => {
  test("starts from the record with which that host answers", () => {
    const { world, start, seen, timers } = startingHost(onDisk({ extension: { off: "stopped" } }));
    const moved = { serial: 2, xml: definition("/vm/moved"), disks: [disk("/vm/moved")] };
    world.files.set("/vm/moved", present("a"));
    timers.after(3_000, () => world.records.set("db1", onDisk({ ...moved, extension: { off: "wanted" } })));
    start();
    expect([seen.steps.at(-1), seen.logs]).toEqual(["start /vm/moved", []]);
  });

  test.each(["down", "removed"] as const)("is not defined or started if a late policy wants it %s", (wanted) => {
    const { world, start, seen, timers } = startingHost(onDisk({ extension: { off: "stopped" } }));
    timers.after(2_000, () => Object.assign(world, { wanted }));
    expect(() => start()).toThrow("policy no longer wants it to run");
    expect([seen.steps, seen.logs]).toEqual([["record at home"], []]);
    expect(timers.nowMs()).toBeLessThan(2_100);
  });

  test("starts with a warning if that host is unreachable", () => {
    const { world, start, seen, timers } = startingHost(onDisk({ extension: { off: "stopped" } }));
    world.reachable = [];
    start();
    expect([seen.steps.at(-1), seen.logs[0]?.code, seen.requests]).toEqual([
      "start /vm/db",
      "HOME_UNCONFIRMED",
      ["db1"],
    ]);
    expect(timers.nowMs()).toBeLessThan(1_100);
  });

  test("waits for that host also if its record arrives only during the start", () => {
    const { world, start, seen, timers } = startingHost();
    const stopped = onDisk({ extension: { off: "stopped" } });
    world.reachable = [];
    timers.after(100, () => world.records.set("db1", stopped));
    start(stopped);
    expect(seen.logs.map(({ code }) => code)).toEqual(["HOME_UNCONFIRMED"]);
  });
});

test.each([
  [true, []],
  [false, [expect.stringContaining("h2 has lost its own record")]],
])("a start at home warns only if the home has lost its record (kept: %s)", (applied, warnings) => {
  const { start, seen } = startingHost(onDisk({ host: "h2", applied, extension: { off: "stopped" } }));
  start();
  expect(seen.logs.map(({ text }) => text)).toEqual(warnings);
});

describe("a leftover definition", () => {
  test("of an earlier name or UUID is removed first, and the earlier name's stop ends", () => {
    const extension = {
      formerNames: ["old"],
      renamedFrom: "old",
      formerUuids: ["earlier"],
      history: { packed: "x", revertsTo: [] },
    };
    const { world, start, seen, sequence, finish } = startingHost(onDisk({ extension }));
    world.inactive = [
      { name: "old", uuid },
      { name: "db1", uuid: "earlier" },
    ];
    start();
    finish(sequence.onStarted("db1"));
    expect(seen.steps.join()).toBe(
      "undefine old,undefine db1,define /vm/db,restore history,converge,start /vm/db,record,end stop of old",
    );
  });

  test.each([
    ["that Berth never recorded", "h1", "unknown"],
    ["that is the newest of its guest", "h2", uuid],
  ])("%s stays, and is an obstacle", (_, host, defined) => {
    const { world, check } = startingHost(onDisk({ host }));
    Object.assign(world, { uuid: "new", inactive: [{ name: "db1", uuid: defined }] });
    expect(check.leftovers("db1")).toEqual({ superseded: [], obstacle: expect.stringContaining(defined) });
  });
});

test("a guest without a record does not start while another host has its state", () => {
  const { world, start, check, finish } = startingHost();
  world.localState = "h1 has its variables";
  expect(finish(check.dataObstacles(["db1"])).get("db1")?.why).toBe("h1 has its variables");
  expect(start).toThrow("h1 has its variables");
});

test("a guest that takes another one's name waits for its own last record", () => {
  const { world, start, seen } = startingHost(onDisk({ uuid: "other" }));
  world.uuid = uuid;
  world.records.set("old", onDisk({ guest: "old" }));
  world.views.set("old", { requiredRecord: { epoch: 1, serial: 2, host: "h1" } });
  expect(start).toThrow("it was renamed from old");
  world.records.set("old", onDisk({ guest: "old", serial: 2 }));
  start();
  expect([seen.steps.at(-1), world.records.get("db1")?.uuid]).toEqual(["start /vm/db", uuid]);
});

test("a recorded disk is checked while it may be below an overlay that only the definition names", () => {
  const { world, start } = startingHost(onDisk({ xml: definition("/share/overlay") }));
  world.files.set("/vm/db", present("old copy"));
  world.files.set("/share/overlay", silent);
  expect(start).toThrow("/vm/db is not the disk that it last wrote");
});

test.each([
  [["/vm/db"], true],
  [[], false],
])("a new image on the chain %j needs the recorded disk: %s", (chain, isNeeded) => {
  const { world, start } = startingHost(onDisk({ xml: definition("/share/new") }));
  world.files.set("/vm/db", present("old copy"));
  world.files.set("/share/new", { ...file("new"), shared: true });
  world.chains.set("/share/new", chain);
  if (isNeeded) expect(start).toThrow("/vm/db is not the disk that it last wrote");
  else expect(start).not.toThrow();
});

test("a renamed guest starts at home from its definition under the former name, with its snapshots", () => {
  const extension = { formerNames: ["old"], history: { packed: "x", revertsTo: [] } };
  const { world, start, seen } = startingHost(onDisk({ host: "h2", applied: true, extension }));
  const edited = definition("/vm/db").replace("</name>", "</name><title>edited</title>");
  world.inactive = [{ name: "old", uuid }];
  world.otherDefinitions.set("old", edited.replace("db1", "old"));
  start();
  expect(seen.steps.join()).toBe("undefine old,define /vm/db,restore history,converge,start /vm/db");
  expect(world.defined).toMatch(/<name>db1<.*edited/s);
});

test.each([
  ["h2", true, 0],
  ["h2", false, 1],
  ["h1", true, 1],
])(
  "other firmware state counts as a repair only where the guest last ran: %s, applied %s",
  (host, applied, installs) => {
    const { world, start, seen } = startingHost(
      onDisk({ host, applied, firmware: [tpm({ files: { permall: "keys" } })] }),
    );
    world.files.set("/tpm", present("repaired"));
    start();
    expect(seen.installed).toHaveLength(installs);
  },
);

test.each([
  [["/vm/newer", "/vm/db"], true],
  [["/vm/db"], false],
])("an overlay in another directory, on %j, is newer than the record: %s", (chain, isNewer) => {
  const { world, check, finish } = startingHost(onDisk());
  world.overlays.set("/vm/db", ["/vm/newer"]);
  world.chains.set("/other/top", chain);
  expect(finish(check.isAboveRecord(onDisk(), definition("/other/top")))).toBe(isNewer);
});

test("the barrier of a revert stops every start but that of the revert, even with a waiver", () => {
  const { world, start, check, finish, acquire } = startingHost(onDisk({ host: "h2", applied: true }));
  const manual = () => finish(check.admitManual("db1", undefined, definition("/vm/db"), acquire));
  world.overlays.set("/vm/db", ["/vm/db.1.berth-revert"]);
  check.accept("db1", "root", true);
  expect(manual).toThrow("a revert to a snapshot is unfinished");
  check.reverting.set("db1", "/vm/db.1.berth-revert");
  expect(start).toThrow("see `berth get jobs`");
  manual();
  world.overlays.clear();
  start();
});
