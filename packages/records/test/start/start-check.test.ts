import { describe, expect, it } from "vitest";
import { Refusal } from "../../src/refusal.ts";
import { disk, record, tpm, uuid } from "./fixtures.ts";
import { definition, missing, onDisk, present, silent, startingHost } from "./starting-host.ts";

const newer = { epoch: 1, serial: 2, host: "h1" };

it("ignores the record of an earlier guest of the same name", () => {
  const { check, world } = startingHost(onDisk());
  const found = [undefined, uuid, "other"].map((promised) => {
    world.uuid = promised;
    return check.recordOf("db1")?.guest;
  });
  expect(found).toEqual(["db1", "db1", undefined]);
});

it("awaits a restore until the required record is here and applied", () => {
  expect(startingHost().check.awaitsRestore("db1", undefined)).toBe(false);
  expect(startingHost(onDisk()).check.awaitsRestore("db1", undefined)).toBe(true);
  const { check } = startingHost(onDisk({ applied: true }));
  expect([check.awaitsRestore("db1", onDisk()), check.awaitsRestore("db1", newer)]).toEqual([false, true]);
});

it("asks the peers for a newer record when it refuses a start", () => {
  const { check, seen } = startingHost();
  expect(() => check.enforce("db1", { obstacle: "gone" })).toThrow(Refusal);
  expect(seen.requests).toEqual(["db1"]);
});

describe("a waiver", () => {
  it("lasts ten minutes, and only for its guest", () => {
    const { check, advance, seen } = startingHost();
    advance(5_000);
    check.accept("db1", "ann", false);
    advance(599_999);
    expect([check.waiver("db1"), check.waiver("db2")]).toEqual(["ann accepted other data", undefined]);
    advance(1);
    expect([check.waiver("db1"), seen.accepted]).toEqual([undefined, ["db1"]]);
  });

  it("lets a guest migrate without its shared directory", () => {
    const xml = "<domain><devices><filesystem><source dir='/files'/><target dir='d'/></filesystem></devices></domain>";
    const { check, finish } = startingHost(record({ xml }));
    expect(finish(check.shareObstacle("db1"))?.why).toContain("its shared directory /files is missing");
    check.accept("db1", "ann", false);
    expect(finish(check.shareObstacle("db1"))).toBeUndefined();
  });

  it("never ends for disposable data", () => {
    const { check, world } = startingHost();
    world.isDisposable = true;
    check.onStarted("db1");
    expect(check.waiver("db1")).toBe("its data is disposable");
  });

  it("is offered in a refusal, with the overlay if there is one", () => {
    const { check } = startingHost();
    expect(() => check.enforce("db1", { obstacle: "gone" })).toThrow(
      new Refusal("gone; `berth accept-data db1` on h2 starts it with the data there"),
    );
    const overlays = [{ target: "vda", path: "/top" }];
    expect(() => check.enforce("db1", { obstacle: "gone", overlays })).toThrow("`berth accept-data db1 --overlay`");
  });

  it("turns an obstacle into a warning", () => {
    const { check, seen } = startingHost();
    check.accept("db1", "ann", false);
    check.enforce("db1", {});
    check.enforce("db1", { obstacle: "gone" });
    const text = "db1 starts on h2 without the state it last wrote, because ann accepted other data: gone";
    expect(seen.logs).toEqual([{ level: "warning", code: "GUEST_OTHER_DATA", guest: "db1", text }]);
  });
});

describe("the data check for readiness", () => {
  it("judges each guest by its own disks and firmware state, in one inspection of each kind", () => {
    const { check, world, finish, seen } = startingHost(onDisk({ firmware: [tpm()] }));
    for (const guest of ["lost", "hung"])
      world.records.set(guest, record({ guest, xml: definition(`/${guest}`), disks: [disk(`/${guest}`)] }));
    world.records.set("keyless", record({ guest: "keyless", firmware: [tpm({ path: "/keys" })] }));
    world.files.set("/tpm", present("t")).set("/hung", silent);
    expect([...finish(check.dataObstacles(["db1", "lost", "new", "hung", "keyless"]))]).toEqual([
      ["lost", { why: "its disk /lost is missing; the data is on h1", source: "/lost", isUnknown: false }],
      ["hung", { why: "its disk /hung cannot be checked: no response", source: "/hung", isUnknown: true }],
      ["keyless", { why: "its TPM state (/keys) can be found only on h1", isUnknown: false }],
    ]);
    expect([seen.inspections, seen.acquired]).toEqual([2, []]);
  });

  it("inspects nothing for guests without data or with a waiver", () => {
    const { check, world, finish, seen } = startingHost(onDisk());
    world.files.clear();
    world.records.set("web", record({ guest: "web" }));
    check.accept("db1", "ann", false);
    expect([finish(check.dataObstacles(["db1", "web"])).size, seen.inspections]).toEqual([0, 0]);
  });

  it.each([true, false])("expects only a shared volume to appear when it is acquired (shared: %s)", (shared) => {
    const { check, world, finish, start } = startingHost(onDisk({ disks: [disk("/vm/db", { shared })] }));
    world.files.set("/vm/db", { ...missing, awaitsAcquire: true });
    expect(finish(check.dataObstacles(["db1"])).has("db1")).toBe(!shared);
    expect(start).toThrow("is missing");
  });

  it.each(["h1", "h2"])("trusts an uninspected local disk only on the host that recorded it (%s)", (host) => {
    const { check, finish } = startingHost(onDisk({ host, disks: [disk("/vm/db", { ids: [] })] }));
    expect(finish(check.dataObstacles(["db1"])).has("db1")).toBe(host === "h1");
  });
});

describe("the check of the backing chain", () => {
  it("finds a newer overlay without a record, but not the disk of this or another guest", () => {
    const { check, world, finish } = startingHost();
    world.records.set("clone", record({ guest: "clone", xml: definition("/vm/clone") }));
    world.overlays.set("/vm/db", ["/vm/clone", "/vm/second"]);
    const verdict = () => finish(check.checkChain("db1", definition("/vm/db", "/vm/second")));
    expect(verdict().obstacle).toBeUndefined();
    world.overlays.set("/vm/second", ["/vm/top"]);
    expect(verdict()).toEqual({
      obstacle: "it would start below a newer overlay: /vm/top on its disk vdb",
      overlays: [{ target: "vdb", path: "/vm/top" }],
    });
  });

  it("objects if the storage does not respond, and searches only beside files", () => {
    const { check, world, finish } = startingHost();
    world.overlays.set("/vm/db", null);
    const obstacle = () => finish(check.checkChain("db1", definition("/vm/db"))).obstacle;
    expect(obstacle()).toBe("the storage of its disk /vm/db does not respond");
    world.files.set("/vm/db", present("device", true));
    expect(obstacle()).toBeUndefined();
  });

  it("needs no inspection for a recorded backing image or a guest without disks", () => {
    const { check, finish, seen } = startingHost(onDisk({ disks: [disk("/vm/top", { backing: ["/vm/db"] })] }));
    expect(finish(check.checkChain("db1", definition("/vm/db"))).obstacle).toMatch(/its backing image \/vm\/db$/);
    expect([finish(check.checkChain("db1", "")).obstacle, seen.inspections]).toEqual([undefined, 0]);
  });
});

describe("a manual start", () => {
  const manual = (applied: boolean) => {
    const host = startingHost(onDisk({ applied }));
    const admit = (xml = definition("/vm/db")) =>
      host.finish(host.check.admitManual("db1", onDisk(), xml, host.acquire));
    return { ...host, admit };
  };

  it("is refused until Berth has restored the record, and consumes a waiver", () => {
    const { admit, check } = manual(false);
    expect(admit).toThrow("its definition and firmware state from h1 are restored only when Berth starts it");
    check.accept("db1", "ann", false);
    admit();
    expect(check.waiver("db1")).toBeUndefined();
  });

  it("is checked with its own definition, or the recorded one if that is unknown", () => {
    const { admit, world } = manual(true);
    world.files.clear();
    expect(() => admit("")).toThrow("/vm/db is missing");
    expect(() => admit(definition("/vm/new"))).not.toThrow();
  });

  it("is refused below an overlay", () => {
    const { admit, world } = manual(true);
    world.overlays.set("/vm/db", ["/vm/top"]);
    expect(admit).toThrow("below a newer overlay");
  });

  it("acquires the disks of a guest that has no record", () => {
    const { admit, world, check, seen } = manual(true);
    world.records.clear();
    check.accept("db1", "ann", false);
    admit();
    expect(seen.acquired).toEqual(["/vm/db"]);
  });
});

it.each([
  ["the recorded run", {}, "copy", true],
  ["an earlier run", { epoch: 0 }, "copy", false],
  ["a run on another host", { host: "h3" }, "copy", false],
  ["a file that has been replaced", {}, "other", false],
])("accepts a migrated disk only with a matching receipt: %s", (_title, change, id, isReady) => {
  const { check, world, finish } = startingHost(onDisk());
  world.files.set("/vm/db", present(id));
  world.received = { host: "h1", epoch: 1, copies: [{ path: "/vm/db", shared: false, ids: ["copy"] }], ...change };
  expect(finish(check.dataObstacles(["db1"])).size === 0).toBe(isReady);
});
