import { describe, expect, test } from "vitest";
import type { StoredRecord } from "../../src/state-record.ts";
import { uuid } from "../start/fixtures.ts";
import { chain, file, running, stopped } from "./recorded-guest.ts";
import { domainXml, recordingHost } from "./recording-host.ts";

describe("the home of a stopped guest", () => {
  test("records a restored disk under the epoch of the last run, and logs the change", () => {
    const { world, tick, seen } = stopped();
    world.files.set("/vm/db", file("restored"));
    tick();
    expect(seen.published.at(-1)).toMatchObject({
      epoch: 4,
      disks: [{ ids: ["restored"] }],
      extension: { off: "stopped" },
    });
    expect(seen.logged.map(({ code }) => code)).toEqual(["GUEST_CHANGED_OFF"]);
  });

  test("records restored firmware state as soon as the file changes", () => {
    const { world, seen, advance, variables, recorder } = stopped();
    world.variables = "restored";
    for (const changed of [...seen.watches.keys()]) changed();
    advance(200);
    expect([variables(), seen.watches.size]).toEqual(["restored", 1]);
    recorder.stop();
    expect(seen.watches.size).toBe(0);
  });

  test("does not take a file below an unmounted file system for the disk, or a new template for the old", () => {
    const { world, tick, record } = stopped(chain("/vm/db", "/vm/base"));
    const before = record();
    world.files.set("/vm/db", file("old copy", 1, "/"));
    world.files.set("/vm/base", file("download"));
    tick();
    expect(record()).toBe(before);
  });

  test.each([{ wanted: "running" }, { view: { claim: { owner: "h2", epoch: 6 } } }])(
    "records its last changes when the guest is to run again (%j)",
    (change) => {
      const { world, poll, extension, variables } = stopped();
      Object.assign(world, change, { variables: "repaired" });
      poll();
      expect([extension()?.off, variables()]).toEqual(["wanted", "repaired"]);
    },
  );

  test("records nothing once the register names a later record", () => {
    const { world, tick, variables } = stopped();
    Object.assign(world, { variables: "stale", view: { requiredRecord: { epoch: 6, serial: 9, host: "h2" } } });
    tick();
    expect(variables()).toBe("first");
  });

  test.each([
    ["removed", "/vm", "deleted"],
    ["removed", "/", "removed"],
    ["down", "/vm", "stopped"],
  ])("records a guest that is %s, undefined and without its disk on %s as %s", (wanted, mount, off) => {
    const { world, tick, extension, seen } = stopped();
    Object.assign(world, { wanted, inactive: undefined });
    world.files.set("/vm/db", { status: { is: "missing" }, shared: false, ids: [], mount });
    tick();
    expect(extension()?.off).toBe(off);
    expect(seen.steps.includes("stop ended")).toBe(off === "deleted");
  });

  test.each([
    ["before its removal is recorded", 0, "deleted"],
    ["long before its disk goes missing", 500, "stopped"],
  ])("detects a deletion only until the removal is recorded: the name is promised again %s", (_, ms, off) => {
    const { world, recorder, advance, tick, extension } = stopped();
    Object.assign(world, { wanted: "removed", inactive: undefined });
    recorder.onPolled([]);
    world.wanted = "down";
    advance(ms);
    world.files.set("/vm/db", { status: { is: "missing" }, shared: false, ids: [], mount: "/vm" });
    tick();
    expect(extension()?.off).toBe(off);
  });

  test("lifts a deleted guest's stop although the agent crashed before it had inspected the disks", () => {
    const first = stopped();
    Object.assign(first.world, { wanted: "removed", inactive: undefined, inspectMs: 60_000 });
    first.poll();
    const { world, poll, records, seen } = recordingHost([first.record() ?? []].flat());
    Object.assign(world, { wanted: "down", inactive: undefined, view: first.world.view });
    world.files.set("/vm/db", { status: { is: "missing" }, shared: false, ids: [], mount: "/vm" });
    poll("off");
    expect(records.get("db1")?.extension?.off).toBe("deleted");
    expect(seen.steps).toContain("stop ended");
  });
});

test("an owner records firmware state that is restored while its guest is off", () => {
  const { world, poll, seen, settle, variables } = running();
  poll("off");
  world.variables = "restored";
  const [watcher] = seen.watches.keys();
  watcher?.();
  settle();
  expect(variables()).toBe("restored");
  expect([...seen.watches.keys()].map((each) => each === watcher)).toEqual([false]);
});

test.each([
  ["may be a restored one if the guest has firmware state", domainXml(), "removed"],
  ["is otherwise a new guest's", domainXml({ nvram: "" }), "deleted"],
])("another file in the place of a removed guest's disk %s", (_, xml, off) => {
  const { world, tick, extension } = stopped(xml);
  Object.assign(world, { wanted: "removed", inactive: undefined });
  world.files.set("/vm/db", file("other"));
  tick();
  expect(extension()?.off).toBe(off);
});

test("a home makes one record of a file that is written in several steps", () => {
  const { world, recorder, seen, advance } = stopped();
  seen.published.length = 0;
  for (const variables of ["half", "whole"]) {
    world.variables = variables;
    recorder.request("db1");
    advance(60);
  }
  expect(seen.published).toMatchObject([{ firmware: [{ files: { variables: "whole" } }] }]);
});

test("a local file that appears in the place of a stopped guest's shared firmware state is not recorded", () => {
  const { world, tick, record } = stopped();
  for (const isFirmwareShared of [true, false]) {
    Object.assign(world, { isFirmwareShared });
    tick();
  }
  expect(record()?.firmware).toMatchObject([{ shared: true }]);
});

test.each([
  ["is over", { owned: false }, "stopped"],
  ["still has its claim", { owned: true }, undefined],
  ["was followed by another host's claim", { claim: { owner: "h2", epoch: 9 } }, undefined],
])("a home records a renamed guest only after its run under the former name: that run %s", (_, view, off) => {
  const held = running().record() as StoredRecord;
  const { world, records, poll } = recordingHost([
    { ...held, extension: { renamedFrom: "old", formerNames: ["old"] } },
  ]);
  Object.assign(world, { wanted: "down", view: { owned: false }, inactive: undefined, variables: "repaired" });
  world.others.set("old", { view: view as never, xml: domainXml().replace(">db1<", ">old<") });
  poll("off");
  expect(records.get("db1")?.extension?.off).toBe(off);
  expect(records.get("db1")?.firmware).toMatchObject([{ files: { variables: off ? "repaired" : "first" } }]);
});

test("a home renews its watch of a replaced firmware file, and ends it when the guest runs elsewhere", () => {
  const { world, seen, advance, variables, tick } = stopped();
  const [watcher] = seen.watches.keys();
  world.variables = "restored";
  watcher?.();
  advance(200);
  expect([variables(), [...seen.watches.keys()].map((each) => each === watcher)]).toEqual(["restored", [false]]);
  world.view = { requiredRecord: { epoch: 6, serial: 9, host: "h2" } };
  tick();
  expect(seen.watches.size).toBe(0);
});

test("a home discards what it has read if the guest has run elsewhere meanwhile", () => {
  const { world, recorder, advance, variables } = stopped();
  Object.assign(world, { variables: "stale", inspectMs: 500 });
  recorder.request("db1");
  advance(200);
  world.view = { requiredRecord: { epoch: 6, serial: 9, host: "h2" } };
  advance(2_000);
  expect(variables()).toBe("first");
});

test("a home records nothing until a policy is in force", () => {
  const { world, tick, variables } = stopped();
  Object.assign(world, { variables: "other", wanted: undefined });
  tick();
  expect(variables()).toBe("first");
});

test("polls no longer read a deleted guest", () => {
  const { world, tick, poll, seen } = stopped();
  Object.assign(world, { wanted: "removed", inactive: undefined });
  world.files.set("/vm/db", { status: { is: "missing" }, shared: false, ids: [], mount: "/vm" });
  tick();
  seen.read.clear();
  poll();
  expect([...seen.read]).toEqual([]);
});

describe("a stopped guest that is redefined at its home", () => {
  const missing = { status: { is: "missing" }, shared: false, ids: [], mount: "/vm" } as const;

  test.each([
    ["a new image", "/vm/new", file("new"), ["new"]],
    ["an image that does not exist", "/vm/new", missing, []],
    ["its own image, which is missing now,", "/vm/db", missing, ["db"]],
    ["its backing image, which another file hides,", "/vm/base", file("old copy", 1, "/"), ["base"]],
  ])("with %s is recorded with the right identity", (_, disk, found, ids) => {
    const { world, tick, record } = stopped(chain("/vm/db", "/vm/base"));
    world.files.set(disk, found);
    world.inactive = domainXml({ disk });
    tick();
    expect(record()?.disks).toMatchObject([{ source: { place: disk }, ids }]);
  });

  const other = uuid.replace(/^./, "0");
  test.each([
    [uuid, uuid],
    [other, other],
    [undefined, other],
  ])("with another UUID is recorded unless policy demands the earlier one (%s)", (promisedUuid, recorded) => {
    const { world, tick, record } = stopped();
    Object.assign(world, { promisedUuid, inactive: domainXml().replace(uuid, other) });
    tick();
    expect(record()).toMatchObject({ uuid: recorded, extension: { off: "stopped" } });
  });

  test("by a tagged successor is not recorded before that one starts", () => {
    const { world, tick, record } = stopped();
    Object.assign(world, { promisedUuid: other, promisedId: other, inactive: domainXml().replace(uuid, other) });
    tick();
    expect(record()).toMatchObject({ uuid, extension: { off: "removed" } });
  });

  test("with the same image is recorded every time, without a note about its image", () => {
    const { world, tick, record, seen } = stopped();
    for (let count = 0; count < 10; count += 1) {
      world.inactive = domainXml({ more: `<serial>${count}</serial>` });
      tick();
      expect(record()?.xml).toBe(world.inactive);
    }
    expect(seen.logged).toEqual([]);
  });

  test("during a slow recording is recorded again afterward", () => {
    const { world, recorder, advance, record } = stopped();
    world.inspectMs = 1_000;
    for (let count = 0; count < 20; count += 1) recorder.request("db1");
    advance(500);
    world.inactive = `${domainXml()}\n`;
    recorder.request("db1");
    advance(2_000);
    expect(record()?.xml).toBe(world.inactive);
  });
});

test("a home warns if it cannot read a stopped guest", () => {
  const { world, tick, seen } = stopped();
  world.failing.add("libvirt");
  tick();
  expect(seen.logged).toMatchObject([{ text: "the state of db1 could not be recorded: libvirt fails" }]);
});

test.each([{ host: "h2" }, { applied: false }])("a host is not the home of a guest whose record has %j", (change) => {
  const held = { ...stopped().record(), ...change } as StoredRecord;
  const { world, poll, recorder, finish, records, seen } = recordingHost([held]);
  Object.assign(world, { wanted: "down", view: { owned: false }, variables: "stale" });
  poll("off");
  finish(recorder.home.record("db1"));
  expect([records.get("db1"), seen.watches.size]).toEqual([held, 0]);
});

test("the claim of the last run does not make a stopped guest wanted", () => {
  const { world, tick, extension } = stopped();
  world.view = { owned: false, claim: { owner: "h1", epoch: 4, inc: 1, runId: "h1/1/1" } };
  tick();
  expect(extension()?.off).toBe("stopped");
});

test("a deleted guest stays deleted, and a stop of the next guest of its name is not lifted", () => {
  const { world, tick, extension, seen } = stopped();
  Object.assign(world, { wanted: "removed", inactive: undefined });
  world.files.set("/vm/db", { status: { is: "missing" }, shared: false, ids: [], mount: "/vm" });
  tick();
  seen.steps.length = 0;
  world.wanted = "down";
  tick();
  expect([extension()?.off, seen.steps, seen.watches.size]).toEqual(["deleted", [], 0]);
});

test("the record says that a guest is kept off from before its release until its next start", () => {
  const { world, poll, start, extension, seen } = running();
  world.wanted = "down";
  poll("off");
  expect(extension()?.off).toBe("stopped");
  world.wanted = "running";
  start();
  expect([extension()?.off, seen.recorded.at(-1)?.blocksResume]).toEqual([undefined, false]);
});

test("a start after a stop waits for a majority if the voters still lack the home's record", () => {
  const { world, poll, start, seen } = running();
  world.wanted = "down";
  poll("off");
  Object.assign(world.view.record ?? {}, { isPending: true });
  start();
  expect(seen.recorded.at(-1)?.blocksResume).toBe(true);
});

describe("a removed guest", () => {
  test("keeps its applied policy although convergence has forgotten it", () => {
    const { world, tick, record } = stopped();
    world.applied = { stated: "the policy", applied: domainXml() };
    tick();
    Object.assign(world, { wanted: "removed", applied: undefined });
    tick();
    expect(record()).toMatchObject({ policy: { stated: "the policy" }, extension: { off: "removed" } });
  });

  test.each([
    ["/vm/new", "removed"],
    ["/vm/db", "wanted"],
  ])("whose name is promised with the disk %s counts as %s", (place, off) => {
    const { world, tick, extension } = stopped();
    Object.assign(world, { wanted: "removed", inactive: undefined });
    tick();
    world.wanted = "running";
    world.promisedDisks = { now: { places: [place] }, before: undefined, planned: ["/vm/db"] };
    tick();
    expect(extension()?.off).toBe(off);
  });

  test("is deleted once its pool no longer has its volume", () => {
    const { world, recorder, finish, extension } = stopped();
    Object.assign(world, { wanted: "removed", inactive: undefined });
    finish(recorder.home.record("db1", ["/vm/db"]));
    expect(extension()?.off).toBe("deleted");
  });
});

test("an image that a stopped guest is given counts as unopened until the guest runs, unless it is a snapshot", () => {
  const { world, use, tick, poll, extension } = stopped();
  use(chain("/vm/overlay", "/vm/db"));
  tick();
  expect(extension()?.unopened).toBeUndefined();
  use(chain("/vm/base"));
  tick();
  expect(extension()?.unopened).toEqual(["/vm/base"]);
  Object.assign(world, {
    wanted: "running",
    view: { owned: true, phase: "running", claim: { owner: "h1", epoch: 5 } },
  });
  poll("running");
  expect(extension()?.unopened).toBeUndefined();
});

test.each([
  ["is written after the removal", 6, "r2"],
  ["stays as it is", 5, "r1"],
])("a removed guest returns with its id or not if its file %s", (_, modifiedMs, suffix) => {
  const { world, tick, extension } = stopped();
  Object.assign(world, { wanted: "removed", inactive: undefined });
  for (const ms of [5, modifiedMs]) {
    world.files.set("/vm/db", { ...(world.files.get("/vm/db") ?? file("a")), stamp: { bytes: 1, modifiedMs: ms } });
    tick();
  }
  expect(extension()).toMatchObject({ off: "removed", id: `${uuid}.r1` });
  Object.assign(world, { wanted: "down", inactive: domainXml() });
  tick();
  expect(extension()).toMatchObject({ off: "stopped", id: `${uuid}.${suffix}` });
});
