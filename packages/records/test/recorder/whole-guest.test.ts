import { describe, expect, test } from "vitest";
import type { FoundDisk } from "../../src/disks.ts";
import type { StoredRecord } from "../../src/state-record.ts";
import { domainXml, recordingHost } from "./recording-host.ts";

const file = (id: string, modifiedMs = 1, mount = "/vm"): FoundDisk => ({
  status: { is: "present" },
  shared: false,
  ids: [id],
  mount,
  stamp: { bytes: 9, modifiedMs },
});
const chain = (disk: string, ...below: string[]) =>
  domainXml({
    disk,
    more: below.reduceRight(
      (rest, path) => `<backingStore type="file"><source file="${path}"/>${rest}</backingStore>`,
      "",
    ),
  });
const snapshots = { packed: "two snapshots", revertsTo: [] };
const noHistory = { packed: "", revertsTo: [] };

function running(xml = domainXml()) {
  const host = recordingHost();
  const { world } = host;
  for (const name of ["db", "base", "overlay"]) world.files.set(`/vm/${name}`, file(name));
  const use = (next: string) => {
    Object.assign(world, { inactive: next, active: next });
    host.change();
  };
  const tick = () => {
    host.recorder.tick();
    host.change();
    host.advance(200);
  };
  use(xml);
  host.poll();
  return {
    ...host,
    use,
    tick,
    record: () => host.records.get("db1"),
    extension: () => host.records.get("db1")?.extension,
  };
}

function stopped(xml?: string) {
  const host = running(xml);
  host.world.wanted = "down";
  host.poll("off");
  host.world.view = { owned: false };
  host.tick();
  return host;
}

describe("backing images", () => {
  test("an image that the guest wrote keeps its fingerprint below an overlay", () => {
    const { use, extension } = running();
    use(chain("/vm/overlay", "/vm/db"));
    expect(extension()?.bases).toEqual([{ path: "/vm/db", shared: false, ids: ["db"], isWritten: true }]);
  });

  test("a template gets its digest once that is known, and keeps it when the file is replaced", () => {
    const { world, use, tick, extension } = running(chain("/vm/db", "/vm/base"));
    expect(extension()?.bases?.[0]?.digest).toBeUndefined();
    world.digests.set("/vm/base", "old");
    tick();
    world.files.set("/vm/base", file("download", 2));
    world.digests.set("/vm/base", "new");
    use(chain("/vm/overlay", "/vm/db", "/vm/base"));
    expect(extension()?.bases?.[1]).toMatchObject({ ids: ["base"], digest: "old" });
  });

  test.each([true, false])(
    "a template that changes in place counts as written only during a commit: %s",
    (isCommitting) => {
      const { world, change, extension } = running(chain("/vm/db", "/vm/base"));
      world.files.set("/vm/base", file("base", 2));
      world.jobs = { isCommitting, backupFiles: ["/vm/scratch"] };
      change();
      expect(extension()?.bases?.[0]?.isWritten === true).toBe(isCommitting);
      expect(extension()?.backupFiles).toEqual(["/vm/scratch"]);
    },
  );

  test.each([true, false])("a guest that stops below its overlay has left it only after a commit: %s", (isMerged) => {
    const { world, recorder, poll, record } = running(chain("/vm/overlay", "/vm/db"));
    world.inactive = domainXml();
    if (isMerged) recorder.onMerged("db1");
    poll("off");
    expect(record()?.disks.map(({ source }) => source.place)).toEqual([isMerged ? "/vm/db" : "/vm/overlay"]);
  });

  test("a committed overlay is retired until the guest uses it again", () => {
    const { use, extension } = running(chain("/vm/overlay", "/vm/db"));
    use(domainXml());
    expect(extension()?.retired).toEqual([{ path: "/vm/overlay", modifiedMs: 1 }]);
    use(chain("/vm/overlay", "/vm/db"));
    expect(extension()?.retired).toBeUndefined();
  });
});

describe("snapshots and checkpoints", () => {
  function detached() {
    const host = running();
    host.world.history = snapshots;
    expect(host.finish(host.recorder.detachHistory("db1"))).toEqual(snapshots);
    host.world.history = noHistory;
    host.change();
    return host;
  }

  test("stay in the record during a migration, and return when it fails", () => {
    const { world, recorder, finish, extension } = detached();
    expect([extension()?.history, world.history]).toEqual([snapshots, noHistory]);
    finish(recorder.reattachHistory("db1"));
    expect([extension()?.isHistoryDetached, world.history]).toEqual([undefined, snapshots]);
  });

  test("return after the agent has crashed in a migration", () => {
    const next = recordingHost([detached().record() ?? []].flat());
    next.world.history = noHistory;
    next.poll();
    expect(next.world.history).toEqual(snapshots);
  });

  test("are not removed for a migration unless they are recorded", () => {
    const { recorder, finish } = running();
    expect(() => finish(recorder.detachHistory("db1"))).toThrow("could not be recorded");
  });

  test("stay in the record, with a warning, while libvirt refuses them", () => {
    const { world, recorder, finish, change, record, extension, seen } = running();
    world.history = snapshots;
    change();
    world.history = noHistory;
    world.failing.add("history");
    finish(recorder.history.restore(record() as never));
    change();
    expect(extension()).toMatchObject({ history: snapshots, isHistoryDetached: true });
    expect(seen.logged.at(-1)?.text).toContain("history fails");
  });
});

describe("the home of a stopped guest", () => {
  test("records a restored disk under the epoch of the last run, and says so", () => {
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
    "confirms its last changes at %j",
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
  ])("takes a guest that is %s, undefined and without its disk on %s as %s", (wanted, mount, off) => {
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
  ])("handles a name that policy promises again %s", (_, ms, off) => {
    const { world, recorder, advance, tick, extension } = stopped();
    Object.assign(world, { wanted: "removed", inactive: undefined });
    recorder.onPolled([]);
    world.wanted = "down";
    advance(ms);
    world.files.set("/vm/db", { status: { is: "missing" }, shared: false, ids: [], mount: "/vm" });
    tick();
    expect(extension()?.off).toBe(off);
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
])("a renamed guest whose run under its former name %s", (_, view, off) => {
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
