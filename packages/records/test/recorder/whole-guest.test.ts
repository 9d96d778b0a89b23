import { describe, expect, test } from "vitest";
import type { StoredRecord } from "../../src/state-record.ts";
import { chain, file, noHistory, running, snapshots, stopped } from "./recorded-guest.ts";
import { domainXml, recordingHost } from "./recording-host.ts";

describe("backing images", () => {
  test("an image that the guest wrote keeps its fingerprint below an overlay", () => {
    const { use, extension } = running();
    use(chain("/vm/overlay", "/vm/db"));
    expect(extension()?.bases).toEqual([{ path: "/vm/db", shared: false, ids: ["db"], isWritten: true }]);
  });

  test("the overlay of a snapshot counts as written, even if the next snapshot has preceded its record", () => {
    const { world, use, extension } = running(chain("/vm/db", "/vm/base"));
    world.files.set("/vm/first", file("first"));
    use(chain("/vm/overlay", "/vm/first", "/vm/db", "/vm/base"));
    expect(extension()?.bases?.map(({ isWritten }) => isWritten)).toEqual([true, true, undefined]);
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

  function aboutToBeDefined(change: object = {}) {
    const { world, tick, record } = stopped();
    world.history = snapshots;
    tick();
    const held = { ...record(), ...change } as StoredRecord;
    const host = recordingHost([held]);
    host.finish(host.recorder.home.aboutToDefine("db1"));
    return { held, marked: host.records.get("db1") as StoredRecord };
  }

  test("return after the agent has crashed while it defined the guest again at its home", () => {
    const { world, poll, recorder, finish, records } = recordingHost([aboutToBeDefined().marked]);
    Object.assign(world, { wanted: "down", view: { owned: false }, history: noHistory });
    poll("off");
    finish(recorder.home.record("db1"));
    const { history, isHistoryDetached } = records.get("db1")?.extension ?? {};
    expect([world.history, history, isHistoryDetached]).toEqual([snapshots, snapshots, undefined]);
  });

  test.each([
    ["another host has made the record", { host: "h2" }],
    ["this host has not applied the record", { applied: false }],
    ["the guest has none", { extension: { history: noHistory } }],
    ["the run under a former name has not ended", { extension: { history: snapshots, renamedFrom: "old" } }],
  ])("are not marked as missing before a definition if %s", (_, change) => {
    const { held, marked } = aboutToBeDefined(change);
    expect(marked).toEqual(held);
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

describe("the backing chain of a disk whose definition omits it", () => {
  const inFormat = (type: string) => domainXml({ more: `<driver name="qemu" type="${type}"/>` });

  test.each([
    ["is read from a stopped guest's qcow2 image", stopped, "qcow2", "/vm", ["/vm/base"]],
    ["is not read from a raw image, whose header the guest controls", stopped, "raw", "/vm", []],
    ["is not read from a file that hides the disk", stopped, "qcow2", "/", []],
    ["is not read while the guest runs", running, "qcow2", "/vm", []],
  ])("%s", (_, create, format, mount, backing) => {
    const { world, use, tick, record } = create(inFormat(format));
    world.files.set("/vm/db", { ...file("rebased", 2, mount), path: "/vm/db" });
    world.chains.set("/vm/db", ["/vm/base"]);
    use(`${inFormat(format)}\n`);
    tick();
    expect(record()?.disks[0]?.backing).toEqual(backing);
  });

  test.each([
    ["/vm/db", ["/vm/db", "/vm/base"]],
    ["/vm/other", ["/vm/db"]],
  ])("continues the stated part only if the image agrees with it (%s)", (below, backing) => {
    const xml = chain("/vm/overlay", "/vm/db").replace("<target", '<driver name="qemu" type="qcow2"/><target');
    const { world, tick, record } = stopped(xml);
    world.files.set("/vm/overlay", { ...file("overlay"), path: "/vm/overlay" });
    world.chains.set("/vm/overlay", [below, "/vm/base"]);
    tick();
    expect(record()?.disks[0]?.backing).toEqual(backing);
  });
});

test("a commit that is already recorded does not retire a later overlay", () => {
  const { world, recorder, use, poll, record } = running(chain("/vm/overlay", "/vm/db"));
  recorder.onMerged("db1");
  use(domainXml());
  use(chain("/vm/overlay", "/vm/db"));
  world.inactive = domainXml();
  poll("off");
  expect(record()?.disks).toMatchObject([{ source: { place: "/vm/overlay" } }]);
});

test("a commit is remembered across a tick", () => {
  const { world, recorder, poll, record } = running(chain("/vm/overlay", "/vm/db"));
  world.inactive = domainXml();
  recorder.onMerged("db1");
  recorder.tick();
  poll("off");
  expect(record()?.disks).toMatchObject([{ source: { place: "/vm/db" } }]);
});
