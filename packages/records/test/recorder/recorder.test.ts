import type { GuestView, RecordedReplicas } from "@berth/claims";
import { describe, expect, it } from "vitest";
import type { StoredRecord } from "../../src/state-record.ts";
import { immediately, run } from "../../src/task.ts";
import { record, uuid } from "../start/fixtures.ts";
import { domainXml, recordingHost } from "./recording-host.ts";

function running() {
  const host = recordingHost();
  host.poll("running");
  host.seen.steps.length = 0;
  return host;
}

/** The host after a restart of its agent. */
function restarted(change: Partial<StoredRecord> = {}) {
  const before = running();
  const host = recordingHost([{ ...(before.records.get("db1") as StoredRecord), ...change }]);
  host.world.view = before.world.view;
  return host;
}

describe("a start", () => {
  it("is written, sent and announced, in that order, before the guest may resume", () => {
    const { start, seen } = recordingHost();
    start();
    expect(seen.steps).toEqual(["held", "written", "published", "changed", "announced", "free"]);
    expect(seen.recorded).toEqual([
      { kind: "recorded", guest: "db1", version: { epoch: 4, serial: 1, host: "h1" }, blocksResume: true },
    ]);
  });

  it.each<[string, boolean, (host: ReturnType<typeof restarted>) => unknown]>([
    ["on the same data", false, () => {}],
    ["with another definition", false, ({ world }) => Object.assign(world, { inactive: `${domainXml()}\n` })],
    ["on another disk", true, ({ world }) => Object.assign(world.disk, { ids: ["other"] })],
    ["whose version the claim lacks", true, ({ world }) => Object.assign(world.view, { record: undefined })],
    ["without data", false, ({ world }) => Object.assign(world, { hasMemory: false, needsDefinition: true })],
  ])("%s waits for a majority: %s", (_, blocksResume, arrange) => {
    const host = restarted();
    arrange(host);
    host.start();
    expect(host.seen.recorded).toMatchObject([{ blocksResume }]);
  });

  it("after another host's record continues its numbering, and waits for a majority", () => {
    const { start, seen, records } = restarted({ host: "h2", epoch: 6, applied: false });
    start();
    expect(seen.recorded).toMatchObject([{ version: { epoch: 6, serial: 2, host: "h1" }, blocksResume: true }]);
    expect(records.get("db1")?.applied).toBe(true);
  });

  it("that cannot be recorded keeps the guest paused, reports why, and is tried again at each poll", () => {
    const { start, poll, seen, world } = recordingHost();
    world.failing.add("libvirt");
    start();
    poll();
    expect([seen.awaits, seen.logged.length]).toEqual(["the state of db1 could not be recorded: libvirt fails", 1]);
    world.failing.clear();
    poll();
    expect([seen.awaits, seen.published.length]).toEqual([undefined, 1]);
    seen.steps.length = 0;
    poll();
    expect(seen.steps).toEqual([]);
  });

  it.each([{ isDisposable: true }, { hasMemory: false, needsDefinition: true }])(
    "that cannot be recorded goes on if no data is at risk (%j)",
    (change) => {
      const { start, seen, world } = recordingHost();
      Object.assign(world, change);
      world.failing.add("libvirt");
      start();
      expect(seen.steps).toEqual(["held", "free"]);
    },
  );

  it.each([
    ["running", true],
    ["off", true],
    ["paused", false],
    ["off", false],
  ] as const)("that cannot be recorded holds nothing back once the guest is %s (promised: %s)", (state, isHosted) => {
    const { start, poll, seen, world } = recordingHost();
    world.failing.add("libvirt");
    start();
    world.isHosted = isHosted;
    poll(state);
    expect(seen.awaits).toBeUndefined();
  });

  it("that a previous agent run left unrecorded is recorded once, before the protocol sees the guest", () => {
    const { poll, seen, world, advance } = recordingHost();
    Object.assign(world, { writeMs: 1_000, view: { ...world.view, phase: "starting", needsRecord: true } });
    poll("paused");
    poll("paused");
    expect(seen.steps).toEqual(["held"]);
    advance(1_000);
    expect([seen.awaits, seen.recorded[0]]).toMatchObject([undefined, { blocksResume: true }]);
  });

  it("is not mistaken for a stop by a poll that began before it", () => {
    const { start, recorder, seen, world, advance } = restarted();
    Object.assign(world, { writeMs: 1_000, variables: "second" });
    start();
    recorder.beforePoll([]);
    world.failing.add("libvirt");
    recorder.beforePoll([{ guest: "db1", isPaused: true }]);
    advance(5_000);
    expect(seen.steps).not.toContain("free");
  });

  it("does not keep a guest paused that already ran here unrecorded", () => {
    const { poll, seen, world } = recordingHost();
    world.failing.add("libvirt");
    world.view = { ...world.view, needsRecord: true };
    poll("running");
    poll("paused");
    expect(seen.steps).toEqual([]);
  });
});

describe("a stop", () => {
  it("holds the release back until the last firmware state is announced, however slow the disk", () => {
    const { poll, seen, world, advance, variables } = running();
    Object.assign(world, { writeMs: 60_000, variables: "last" });
    poll("off");
    advance(59_000);
    expect(seen.steps).toEqual(["held"]);
    advance(1_000);
    poll("off");
    expect(seen.steps).toEqual(["held", "written", "published", "changed", "announced", "free"]);
    expect([variables(), seen.watches.size]).toEqual(["last", 1]);
  });

  it.each([true, false])("while no agent ran is recorded at the first poll (policy loaded: %s)", (isHosted) => {
    const { poll, world, variables, seen } = restarted();
    Object.assign(world, { isHosted, variables: "last" });
    poll("off");
    expect([variables(), seen.inspections, seen.steps.at(0), seen.steps.at(-1)]).toEqual(["last", 0, "held", "free"]);
  });

  it.each([{ serial: 0 }, { applied: false }])(
    "while no agent ran is recorded although the last record was lost (%j)",
    (change) => {
      const { poll, world, variables, records } = restarted(change);
      world.variables = "last";
      poll("off");
      expect([variables(), records.get("db1")?.serial]).toEqual(["last", 2]);
    },
  );

  it("is recorded although libvirt has stopped responding", () => {
    const { poll, world, variables } = running();
    Object.assign(world, { variables: "last" }).failing.add("libvirt");
    poll("off");
    expect(variables()).toBe("last");
  });

  it("is recorded if the guest ran here too briefly for a record of its own", () => {
    const { recorder, poll, world, records, seen } = restarted({ host: "h2", epoch: 3, applied: false });
    recorder.beforePoll([{ guest: "db1", isPaused: false }]);
    recorder.request("db1");
    world.variables = "last";
    poll("off");
    expect(records.get("db1")).toMatchObject({ host: "h1", firmware: [{ files: { variables: "last" } }] });
    expect([seen.inspections, seen.watches.size]).toEqual([1, 1]);
  });

  it.each([{ host: "h2" }, { applied: false, replicas: [] }, { epoch: 3 }])(
    "records nothing from a hypervisor that may be behind (%j)",
    (change) => {
      const { poll, seen, world } = restarted(change);
      world.variables = "outdated";
      poll("off");
      expect(seen.steps).toEqual(["held", "free"]);
    },
  );

  it.each([
    ["present", ["/vm/db", "/vm/late"]],
    ["unknown", ["/vm/db", "/vm/late"]],
    ["missing", ["/vm/db"]],
  ] as const)("after an unrecorded change to a disk that is %s records the disks %j", (is, places) => {
    const { poll, world, records } = running();
    Object.assign(world, { inactive: domainXml({ disk: "/vm/late" }), disk: { ...world.disk, status: { is } } });
    poll("off");
    expect(records.get("db1")?.disks.map(({ source }) => source.place)).toEqual(places);
  });

  it("does not record a disk that was defined earlier for the next start", () => {
    const { poll, change, world, records } = running();
    world.inactive = domainXml({ disk: "/vm/next" });
    change();
    poll("off");
    expect(records.get("db1")?.disks).toMatchObject([{ source: { place: "/vm/db" } }]);
  });

  it("keeps firmware state that libvirt has removed after a migration", () => {
    const { poll, world, variables, seen } = running();
    world.variables = undefined;
    poll("off");
    expect([variables(), seen.steps]).toEqual(["first", ["held", "announced", "free"]]);
  });
});

describe("a running guest", () => {
  it("is inspected again if a disk was missing at its first record", () => {
    const { world, poll, recorder, change, records } = recordingHost();
    const present = world.disk;
    world.disk = { status: { is: "missing" }, shared: false, ids: [] };
    poll("running");
    world.disk = present;
    recorder.tick();
    change();
    expect(records.get("db1")?.disks).toMatchObject([{ shared: true, ids: ["disk"] }]);
  });

  it("is barred from migration while a record with other disks is being written", () => {
    const { world, change, seen } = running();
    world.inactive = world.active = domainXml({ disk: "/vm/moved" });
    change();
    expect(seen.steps).toEqual(["new disks", "written", "published", "changed", "announced"]);
  });

  it("is still recorded after it has left policy", () => {
    const { world, poll, variables } = running();
    Object.assign(world, { isHosted: false, variables: "last" });
    poll("off");
    expect(variables()).toBe("last");
  });

  it("is not read again when another guest changes", () => {
    const { recorder, seen, settle } = running();
    seen.read.clear();
    recorder.request("db2");
    settle();
    expect([...seen.read]).toEqual(["db2"]);
  });

  it("is recorded once for a burst of changes, and not inspected while nothing changes", () => {
    const { recorder, change, world, seen, records, poll } = running();
    const before = seen.inspections;
    change();
    poll();
    recorder.tick();
    change();
    expect([seen.inspections, seen.steps]).toEqual([before, []]);
    world.inactive = domainXml({ more: "<serial>1</serial>" });
    for (let count = 0; count < 20; count += 1) recorder.request("db1");
    change();
    expect([records.get("db1")?.xml, seen.published.length]).toEqual([world.inactive, 2]);
  });

  it("is recorded after any number of earlier changes", () => {
    const { change, world, records } = running();
    for (let count = 0; count < 20; count += 1) {
      world.inactive = domainXml({ more: `<serial>${count}</serial>` });
      change();
    }
    expect(records.get("db1")?.serial).toBe(21);
  });

  it("is recorded when its local firmware state changes", () => {
    const { seen, world, settle, variables, recorder } = running();
    world.variables = "second";
    for (const changed of seen.watches.keys()) changed();
    settle();
    expect([variables(), [...seen.watches.values()]]).toEqual(["second", [["/nvram/db1"]]]);
    recorder.stop();
    expect(seen.watches.size).toBe(0);
  });

  it("loses no firmware change between the first read and the watch", () => {
    const { start, settle, world, variables } = recordingHost();
    start();
    Object.assign(world, { variables: "second", view: { ...world.view, phase: "running" } });
    settle();
    expect(variables()).toBe("second");
  });

  it("has no watch on shared storage, where it could hang", () => {
    const { poll, seen, world } = recordingHost();
    world.isFirmwareShared = true;
    poll();
    expect([...seen.watches.values()].flat()).toEqual([]);
  });

  it("is read again at each tick while its firmware state cannot be watched", () => {
    const { poll, change, recorder, world, variables, seen } = recordingHost();
    world.failing.add("watch");
    poll();
    world.variables = "second";
    recorder.tick();
    change();
    expect([variables(), seen.logged.length]).toEqual(["second", 1]);
  });

  it("is announced even if its record cannot be written, so that no host starts it from an older one", () => {
    const { poll, seen, world } = recordingHost();
    world.failing.add("write");
    poll();
    expect(seen.steps.slice(0, 4)).toEqual(["new disks", "published", "changed", "announced"]);
    expect(seen.logged).toMatchObject([{ text: "the state of db1 could not be recorded: write fails" }]);
  });

  it("is recorded above a version that its claim names but this host has lost", () => {
    const { poll, records } = restarted({ serial: 0 });
    poll();
    expect(records.get("db1")?.serial).toBe(2);
  });

  it("causes one warning if it cannot be recorded, and another only after it has left and returned", () => {
    const { change, recorder, world, seen } = recordingHost();
    world.failing.add("libvirt");
    for (const owned of [true, true, false, true]) {
      world.view = { ...world.view, owned };
      recorder.tick();
      change();
    }
    expect(seen.logged).toHaveLength(2);
  });

  it("causes a warning if its definition cannot be parsed", () => {
    const { change, world, seen } = running();
    world.inactive = "<domain";
    change();
    expect(seen.logged).toMatchObject([{ text: expect.stringContaining("its definition cannot be parsed") }]);
  });
});

describe("a local file at the path of a shared disk", () => {
  const local = { status: { is: "present" }, shared: false, ids: ["copy"], inode: "9" } as const;
  const fromH2 = { host: "h2", epoch: 3, applied: false };
  type Host = ReturnType<typeof running>;

  it.each<[string, string, () => Host, (host: Host) => unknown]>([
    ["ignored while the guest keeps running", "disk", running, () => {}],
    ["ignored after a restart of the agent", "disk", () => restarted(), () => {}],
    ["ignored after a live migration", "disk", () => restarted(fromH2), ({ recorder }) => recorder.onArrived("db1")],
    ["recorded after an adoption", "copy", () => restarted(fromH2), () => {}],
    ["recorded after an adoption under a later claim", "copy", () => restarted({ epoch: 3 }), () => {}],
    ["recorded after a manual start", "copy", running, ({ poll }) => poll("off")],
  ])("is %s", (_, id, create, arrange) => {
    const host = create();
    arrange(host);
    Object.assign(host.world, { disk: local, inactive: `${domainXml()}\n` });
    host.poll("running");
    host.change();
    expect(host.records.get("db1")).toMatchObject({ xml: host.world.inactive, disks: [{ ids: [id] }] });
  });

  it("is ignored after a live migration while the guest is still paused", () => {
    const { world, recorder, records, advance } = restarted(fromH2);
    recorder.onArrived("db1");
    Object.assign(world, { disk: local, view: { ...world.view, needsRecord: true } });
    recorder.beforePoll([{ guest: "db1", isPaused: true }]);
    advance(1_000);
    expect(records.get("db1")).toMatchObject({ host: "h1", disks: [{ ids: ["disk"] }] });
  });

  it("is recorded when Berth starts the guest on it", () => {
    const { world, start, records } = restarted();
    world.disk = local;
    start();
    expect(records.get("db1")?.disks).toMatchObject([{ shared: false, ids: ["copy"] }]);
  });

  it("is ignored in a run that began after the guest was off", () => {
    const { world, poll, change, records } = running();
    poll("off");
    poll("running");
    Object.assign(world, { disk: local, inactive: `${domainXml()}\n` });
    change();
    expect(records.get("db1")).toMatchObject({ xml: world.inactive, disks: [{ ids: ["disk"] }] });
  });
});

describe("nothing is recorded", () => {
  it.each<[string, Partial<GuestView>, object]>([
    ["of another host's guest", { owned: false }, {}],
    ["of a guest that is not promised", {}, { isHosted: false }],
    ["of a guest without data that policy defines", {}, { hasMemory: false }],
    ["of a transient domain", {}, { inactive: undefined }],
    ["of a copy that may be stale", { phase: "starting" }, {}],
    ["of a guest that is off", {}, { state: "off" }],
  ])("%s", (_, view, change) => {
    const host = recordingHost();
    Object.assign(host.world, change, { view: { ...host.world.view, ...view } });
    host.change();
    expect(host.seen.steps).toEqual([]);
  });

  it("over the record of a later owner", () => {
    const { poll, seen } = recordingHost([record({ host: "h2", epoch: 5 })]);
    poll();
    expect(seen.steps).toEqual([]);
  });

  it("under the epoch of a successor", () => {
    const { poll, seen, world } = recordingHost();
    world.view = { ...world.view, claim: { owner: "h2", epoch: 7, inc: 1, runId: "" } };
    poll();
    expect(seen.published[0]?.epoch).toBe(0);
  });

  it("after the agent has begun to stop", () => {
    const { recorder, change, start, seen } = recordingHost();
    recorder.request("db1");
    recorder.stop();
    change();
    start();
    expect([seen.published, seen.watches.size]).toEqual([[], 0]);
  });
});

describe("a record's content", () => {
  it("names the disks, and the firmware state with its digest", () => {
    expect(running().records.get("db1")).toEqual({
      ...record({ epoch: 4, xml: domainXml(), applied: true }),
      extension: { id: `${uuid}.r1` },
      disks: [
        {
          target: "vda",
          source: { type: "file", place: "/vm/db", servers: [] },
          backing: [],
          shared: true,
          ids: ["disk"],
          inode: "7",
        },
      ],
      firmware: [
        {
          kind: "nvram",
          path: "/nvram/db1",
          isDirectory: false,
          shared: false,
          ids: ["nvram", "content 21"],
          files: { variables: "first" },
        },
      ],
    });
  });

  it("puts the definition on an overlay that only the running guest knows", () => {
    const { change, world, records } = running();
    world.active = domainXml({
      disk: "/vm/top",
      more: '<backingStore type="file"><source file="/vm/db"/></backingStore>',
    });
    change();
    expect(records.get("db1")).toMatchObject({
      xml: expect.stringContaining("/vm/top"),
      disks: [{ backing: ["/vm/db"] }],
    });
  });

  it.each([
    [domainXml(), { stated: "policy" }],
    ["earlier", { stated: "policy", applied: "earlier" }],
  ])("has the policy in force, and what it produced only if that has changed", (applied, policy) => {
    const { poll, world, records } = recordingHost();
    world.applied = { stated: "policy", applied };
    poll();
    expect(records.get("db1")?.policy).toEqual(policy);
  });

  it("has the owner's addresses if a disk is on the network", () => {
    const { poll, world, records } = recordingHost();
    world.active = domainXml().replace('"file"', '"network"').replace('file="/vm/db"', 'protocol="rbd" name="p/db"');
    poll();
    expect(records.get("db1")?.addresses).toEqual(["192.0.2.1"]);
  });

  it.each([
    [{ is: "denied" }, true, ["other"]],
    [{ is: "missing" }, true, ["disk"]],
    [{ is: "unknown", why: "" }, true, ["disk"]],
    [{ is: "missing" }, false, []],
  ] as const)("of a disk that is %j keeps this host's own fingerprint (%s)", (status, applied, ids) => {
    const { start, world, records } = restarted({ applied });
    world.disk = { status, shared: true, ids: ["other"] };
    start();
    expect(records.get("db1")?.disks[0]?.ids).toEqual(ids);
  });

  it("is completed at a tick after the storage has responded", () => {
    const { poll, change, recorder, world, records, seen } = recordingHost();
    const { disk } = world;
    world.disk = { status: { is: "unknown", why: "" }, shared: true, ids: [] };
    poll();
    world.disk = disk;
    const inspections = [1, 2].map(() => {
      recorder.tick();
      change();
      return seen.inspections;
    });
    expect([records.get("db1")?.disks[0]?.ids, inspections[1]]).toEqual([["disk"], inspections[0]]);
  });
});

describe("a change of replicas", () => {
  const amend = ({ recorder }: ReturnType<typeof recordingHost>, mark: Partial<RecordedReplicas>) =>
    run(recorder.amendReplicas("db1", () => immediately(() => [{ resource: "r0", config: 1, ...mark }])));

  it("is recorded, announced and logged, and survives the next recording", () => {
    const host = running();
    amend(host, { only: "h1" });
    expect(host.seen.steps).toEqual(["marking", "written", "published", "changed", "announced"]);
    host.world.variables = "second";
    host.change();
    expect(host.seen.recorded.slice(-2)).toMatchObject(Array(2).fill({ hasSoleReplica: true, blocksResume: false }));
    expect(host.records.get("db1")).toMatchObject({ serial: 3, replicas: [{ only: "h1" }] });
    for (const mark of [{ only: "h1" }, { stale: "h2" }, {}]) amend(host, mark);
    expect(host.seen.logged.map(({ level, text }) => `${level}: ${text}`)).toEqual([
      "warning: db1: only the replica on h1 is current (r0)",
      "warning: db1: the replica on h2 has failed (r0)",
      "info: db1: both replicas are current again (r0)",
    ]);
  });

  it("before a start keeps the recorded definition, which may be newer than this host's", () => {
    const host = recordingHost([record({ host: "h2" })]);
    amend(host, { only: "h1" });
    expect(host.records.get("db1")).toMatchObject({ xml: record().xml, applied: false, host: "h1", epoch: 4 });
  });

  it.each([domainXml(), undefined])("before the first start needs this host's definition", (inactive) => {
    const host = recordingHost();
    host.world.inactive = inactive;
    amend(host, {});
    expect([host.records.get("db1")?.xml, host.seen.logged]).toEqual([inactive, []]);
  });
});

it.each(["stop", "start"])(
  "a recording of a %s that outlasts a failover does not outrank the successor's",
  (occasion) => {
    const host = recordingHost();
    host.poll();
    Object.assign(host.world, { inspectMs: 10_000, leaseRemainingMs: 0, variables: "stale" });
    if (occasion === "stop") host.poll("off");
    else host.start();
    run(host.records.offer({ ...host.records.get("db1"), epoch: 5, serial: 9, host: "h2" } as StoredRecord));
    host.advance(30_000);
    expect(host.records.get("db1")).toMatchObject({ epoch: 5, serial: 9, host: "h2" });
  },
);

it("holds back the release of a surrendered guest until its last firmware state is recorded", () => {
  const host = recordingHost();
  host.poll();
  host.world.failing.add("libvirt");
  Object.assign(host.world, { inspectMs: 10_000, writeMs: 2_000, variables: "last" });
  host.recorder.beforeSurrender(["db1"]);
  host.advance(1_000);
  expect(host.seen.awaits).toBeDefined();
  host.advance(1_100);
  expect([host.seen.awaits, host.variables()]).toEqual([undefined, "last"]);
  host.recorder.beforeSurrender(["db1"]);
  expect(host.seen.awaits).toBeUndefined();
});

it("does not delay the release of a surrendered guest whose firmware state is shared", () => {
  const host = recordingHost();
  host.world.isFirmwareShared = true;
  host.poll();
  host.recorder.beforeSurrender(["db1"]);
  expect(host.seen.steps.slice(-2)).toEqual(["announced", "free"]);
});

describe("a surrendered guest", () => {
  it("is recorded once per surrender, without a call to the hypervisor", () => {
    const { recorder, seen } = running();
    seen.read.clear();
    for (const guests of [["db1"], ["db1"], [], ["db1"]]) recorder.beforeSurrender(guests);
    expect([seen.steps.filter((step) => step === "held").length, seen.read.size]).toEqual([2, 0]);
  });

  it("is not taken for a new start because it is paused", () => {
    const { recorder, world, seen, advance } = running();
    Object.assign(world, { writeMs: 1_000, variables: "last" });
    recorder.beforeSurrender(["db1"]);
    recorder.beforePoll([{ guest: "db1", isPaused: true }]);
    advance(5_000);
    expect(seen.steps).toEqual(["held", "written", "published", "changed", "announced", "free"]);
  });
});

it("watches the firmware state again in a guest's next run", () => {
  const { poll, world, seen, settle, variables } = running();
  poll("off");
  poll("running");
  world.variables = "second run";
  for (const changed of [...seen.watches.keys()]) changed();
  settle();
  expect(variables()).toBe("second run");
});

it("records each of several restores of an owned guest's firmware state", () => {
  const { poll, world, seen, settle, variables } = running();
  poll("off");
  for (const content of ["one backup", "another backup"]) {
    world.variables = content;
    for (const changed of [...seen.watches.keys()]) changed();
    settle();
    expect(variables()).toBe(content);
  }
});

it("reads eight guests at a time while the storage is slow", () => {
  const { recorder, world, seen, advance } = recordingHost();
  world.inspectMs = 1_000;
  for (let index = 0; index < 20; index += 1) recorder.request(`guest${index}`);
  advance(500);
  expect(seen.read.size).toBe(8);
  advance(10_000);
  expect(seen.read.size).toBe(20);
});

it("repeats a recording that failed, although the definition is the same", () => {
  const { world, change, records } = running();
  const { disk } = world;
  world.inactive = `${domainXml()}\n`;
  world.failing.add("inspection");
  change();
  world.failing.clear();
  change();
  expect(records.get("db1")).toMatchObject({ xml: world.inactive, disks: [{ ids: disk.ids }] });
});

it("does not hold back the start of a guest without data that policy defines", () => {
  const { world, start, seen } = recordingHost();
  world.hasMemory = false;
  start();
  expect(seen.steps).toEqual([]);
});

it("keeps the record of a guest that was undefined as it stopped", () => {
  const { world, poll, seen } = running();
  world.inactive = undefined;
  poll("off");
  expect([seen.steps, seen.logged]).toEqual([["held", "free"], []]);
});

it("does not replace another host's record with the definition of a domain that has just stopped", () => {
  const { world, recorder, records } = restarted({ host: "h2", epoch: 3, applied: false });
  world.state = "off";
  run(recorder.recordStart("db1"));
  expect(records.get("db1")?.host).toBe("h2");
});

it("discards a change if a successor's record arrives while the disks are inspected", () => {
  const { world, change, records, advance, seen } = running();
  Object.assign(world, { inspectMs: 1_000, inactive: `${domainXml()}\n` });
  change();
  run(records.offer({ ...records.get("db1"), epoch: 5, serial: 9, host: "h2" } as StoredRecord));
  advance(5_000);
  expect([records.get("db1")?.host, seen.logged]).toEqual(["h2", []]);
});

it("continues the record that its claim names, even if that has a higher epoch", () => {
  const { world, poll, records } = restarted({ host: "h2", epoch: 6, applied: false });
  world.view = { ...world.view, record: { version: { epoch: 6, serial: 1, host: "h2" }, isPending: false } };
  poll();
  expect(records.get("db1")).toMatchObject({ host: "h1", epoch: 6, serial: 2 });
});

it("does not inspect the disks of a guest without data", () => {
  const { world, poll, records, seen } = recordingHost();
  Object.assign(world, { hasMemory: false, needsDefinition: true });
  poll();
  expect([records.get("db1")?.disks, seen.inspections]).toEqual([[], 0]);
});
