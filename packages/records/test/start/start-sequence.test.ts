import { describe, expect, it } from "vitest";
import type { FoundDisk } from "../../src/disks.ts";
import { Refusal } from "../../src/refusal.ts";
import type { StoredRecord } from "../../src/state-record.ts";
import { run, sleep } from "../../src/task.ts";
import { disk, tpm, uuid } from "./fixtures.ts";
import { definition, missing, onDisk, present, silent, startingHost } from "./starting-host.ts";

const newer = { epoch: 1, serial: 2, host: "h1" };
const copied = tpm({ files: { permall: "keys" } });

it("restores firmware state and definition, then applies policy, then starts", () => {
  const { start, seen, world, timers } = startingHost(onDisk({ firmware: [copied] }));
  start(onDisk());
  expect(seen.steps).toEqual(["install /tpm", "define /vm/db", "converge", "start /vm/db"]);
  expect([world.records.get("db1")?.applied, seen.requests, timers.nowMs()]).toEqual([true, [], 0]);
  expect([seen.acquired, seen.guarded]).toEqual([["/vm/db", "/vm/db"], seen.acquired]);
});

it("leaves a guest that never ran to policy, and a managed guest to its cloud", () => {
  const [first, managed] = [startingHost(), startingHost(onDisk())];
  managed.world.isManaged = true;
  first.start();
  managed.start(newer);
  expect([first.seen.steps, managed.seen.steps]).toEqual([["converge", "start "], ["start "]]);
});

it("changes nothing if the data is elsewhere", () => {
  const { start, seen, world } = startingHost(onDisk({ firmware: [copied] }));
  world.files.set("/vm/db", present("old copy"));
  expect(start).toThrow(Refusal);
  expect(seen.steps).toEqual([]);
});

it("consumes a waiver only once the start is recorded", () => {
  const { start, check, sequence, finish, seen } = startingHost(onDisk());
  check.accept("db1", "ann", false);
  start();
  expect(check.waiver("db1")).toBeDefined();
  finish(sequence.onStarted("db1"));
  expect([seen.steps.at(-1), check.waiver("db1")]).toEqual(["record", undefined]);
});

describe("the definition", () => {
  it("stays as it is on the host that has applied the record, and is the one that is checked", () => {
    const { start, seen, world } = startingHost(onDisk({ applied: true }));
    world.defined = definition("/vm/replaced");
    world.files.clear();
    start();
    expect([seen.steps, seen.acquired[0]]).toEqual([["converge", "start /vm/replaced"], "/vm/replaced"]);
  });

  it.each([
    [true, undefined],
    [false, definition("/vm/outdated")],
  ])("is restored if it is gone or older (applied: %s)", (applied, defined) => {
    const { start, seen, world } = startingHost(onDisk({ applied }));
    world.defined = defined;
    start();
    expect(seen.steps.at(-1)).toBe("start /vm/db");
  });

  it.each([
    [undefined, undefined],
    [{ stated: "policy" }, { stated: "policy", applied: definition("/vm/db") }],
    [
      { stated: "policy", applied: "earlier" },
      { stated: "policy", applied: "earlier" },
    ],
  ])("is restored with the policy that produced it (%j)", (policy, expected) => {
    const { start, seen } = startingHost(onDisk(policy && { policy }));
    start();
    expect(seen.appliedPolicies).toEqual([expected]);
  });

  it("is restored although the state disk is full", () => {
    const { start, world } = startingHost(onDisk());
    world.isStateDiskFull = true;
    start();
    expect(world.records.get("db1")?.applied).toBe(true);
  });

  it.each([
    { here: missing, needsDefinition: false, isRestored: false },
    { here: missing, needsDefinition: true, isRestored: true },
    { here: present("old copy"), needsDefinition: false, isRestored: true },
  ])("comes from policy if a waived start lacks the recorded disks (%j)", ({ here, needsDefinition, isRestored }) => {
    const { start, seen, world } = startingHost(onDisk());
    Object.assign(world, { isDisposable: true, needsDefinition }).files.set("/vm/db", here);
    start();
    expect(seen.steps.includes("define /vm/db")).toBe(isRestored);
  });

  it("is restored without a waiver if only a detached disk is missing", () => {
    const { start, seen } = startingHost(onDisk({ disks: [disk("/vm/db"), disk("/vm/detached")] }));
    start();
    expect(seen.steps).toContain("define /vm/db");
  });
});

describe("firmware state", () => {
  it.each([
    { here: missing, installed: ["install /tpm"] },
    { here: present("earlier"), installed: [] },
    { here: present("t"), installed: [] },
  ])("that is older than the record is installed only with a waiver, and over no original (%j)", (given) => {
    const { start, seen, world, check } = startingHost(onDisk({ firmware: [tpm()] }));
    world.earlierFirmware = [tpm({ ids: ["earlier"], files: { permall: "keys" } })];
    world.files.set("/tpm", missing);
    expect(start).toThrow("can be found only on h1");
    world.files.set("/tpm", given.here);
    check.accept("db1", "ann", false);
    start();
    expect(seen.steps.filter((step) => step.startsWith("install"))).toEqual(given.installed);
  });

  it("is not installed over its original, which may be newer", () => {
    const { start, seen, world } = startingHost(onDisk({ firmware: [copied] }));
    world.files.set("/tpm", present("t"));
    start();
    expect(seen.installed).toEqual([]);
  });

  it.each([
    [{ ...missing, readOnlyDirectory: "/" }, "cannot be restored until / is in ReadWritePaths"],
    [present("other", true), "can be found only on h1"],
    [{ ...missing, ids: ["t"], shared: true }, "can be found only on h1"],
  ])("is never installed into a read-only directory or onto shared storage (%j)", (here, why) => {
    const { start, seen, world } = startingHost(onDisk({ firmware: [copied] }));
    world.files.set("/tpm", here);
    expect(start).toThrow(why);
    world.isDisposable = true;
    start();
    expect(seen.installed).toEqual([]);
  });
});

describe("a record that is not here", () => {
  it("is requested, and used as soon as it arrives", () => {
    const { start, seen, world, timers } = startingHost(onDisk({ applied: true }));
    world.defined = definition("/vm/db");
    timers.after(90, () => world.records.set("db1", onDisk({ ...newer, xml: definition("/vm/db", "/vm/added") })));
    start(newer);
    expect([seen.requests, seen.steps.at(-1), timers.nowMs()]).toEqual([["db1"], "start /vm/db,/vm/added", 100]);
  });

  it("keeps the guest off after a second, without acquiring its disks", () => {
    const { start, seen, timers } = startingHost(onDisk());
    expect(() => start(newer)).toThrow("its last state was recorded on h1, and that record has not reached this host");
    expect([seen.steps, seen.acquired, timers.nowMs()]).toEqual([[], [], 1_000]);
  });

  it("is replaced by the older one that is here if an operator accepts that, with its firmware state", () => {
    const { start, seen, check } = startingHost(onDisk({ firmware: [copied] }));
    check.accept("db1", "ann", false);
    start(newer);
    expect(seen.steps).toEqual(["install /tpm", "define /vm/db", "converge", "start /vm/db"]);
    expect(seen.logs).toMatchObject([{ text: expect.stringContaining("has not reached this host") }]);
  });

  it("is not replaced by an older one whose disks are missing, where policy describes the guest", () => {
    const { start, seen, check, world } = startingHost(onDisk());
    world.files.clear();
    check.accept("db1", "ann", false);
    start(newer);
    expect(seen.steps).toEqual(["converge", "start "]);
  });

  it("is checked too if it arrives during the check", () => {
    const { start, world } = startingHost(onDisk());
    const moved = onDisk({ ...newer, disks: [disk("/vm/db", { ids: ["b"] })] });
    world.onInspect = () => void world.records.set("db1", moved);
    expect(start).toThrow("is not the disk that it last wrote");
  });
});

it("fails if a disk cannot be acquired, unless a waived start does not use that disk", () => {
  const { start, seen, world } = startingHost(onDisk());
  world.files.clear();
  world.unacquirable.add("/vm/db");
  expect(start).toThrow("/vm/db cannot be acquired");
  Object.assign(world, { isDisposable: true, defined: definition("/vm/fresh") });
  start();
  expect(seen.steps).toEqual(["converge", "start /vm/fresh"]);
});

describe("a disk whose path policy has changed", () => {
  const moved = (here: FoundDisk, change: Partial<StoredRecord> = {}) => {
    const host = startingHost(onDisk({ policy: { stated: definition("/vm/db") }, ...change }));
    const { world } = host;
    world.stated = definition("/new/db");
    world.files = new Map([["/new/db", here]]);
    world.onConverge = () => {
      world.defined = world.stated;
    };
    const forecast = () => host.finish(host.check.dataObstacles(["db1"])).get("db1");
    return { ...host, forecast };
  };

  it.each([
    ["the same disk is there", present("a"), "h1"],
    ["this host wrote it last", present("copy"), "h2"],
  ])("is used at its new path if %s", (_, here, host) => {
    const { start, seen, forecast } = moved(here, { host });
    expect(forecast()).toBeUndefined();
    start();
    expect([seen.steps.at(-1), seen.logs]).toEqual(["start /new/db", []]);
  });

  it("is acquired at its new path if the old volume is gone", () => {
    const { start, seen, world } = moved(present("a"));
    world.unacquirable.add("/vm/db");
    start();
    expect(new Set(seen.acquired)).toEqual(new Set(["/new/db"]));
  });

  it.each([
    [
      present("copy"),
      "h1",
      "policy moves its disk /vm/db to /new/db, which is not the disk that it last wrote; the data is on h1",
    ],
    [missing, "h2", "policy moves its disk /vm/db to /new/db, which is missing; the data is on h2"],
    [silent, "h2", "policy moves its disk /vm/db to /new/db, which cannot be checked: no response"],
  ])("keeps the guest off if its data may not be there (%j on %s)", (here, host, why) => {
    const { start, forecast } = moved(here, { host });
    expect(forecast()).toEqual({ why, source: "/vm/db", isUnknown: here === silent });
    expect(start).toThrow(why);
  });

  it.each([
    ["h1", true, true],
    ["h1", false, false],
    ["h2", false, true],
  ])("is expected on an inactive volume that may hold it (by %s, shared: %s)", (host, shared, isExpected) => {
    const { forecast, start } = moved(
      { ...missing, awaitsAcquire: true },
      { host, disks: [disk("/vm/db", { shared })] },
    );
    expect(forecast() === undefined).toBe(isExpected);
    expect(start).toThrow("which is missing");
  });

  it("is not looked for at its new path while it is at its old one", () => {
    const { start, world, forecast, seen } = moved(present("copy"));
    world.files.set("/vm/db", present("a"));
    start();
    expect([forecast(), seen.steps.at(-1)]).toEqual([undefined, "start /new/db"]);
  });

  it("keeps the guest off if convergence leaves it at its old path", () => {
    const { start, world } = moved(present("a"));
    world.files.set("/vm/db", present("old copy"));
    world.onConverge = () => {};
    expect(start).toThrow("/vm/db is not the disk that it last wrote");
  });

  it("does not exempt the other disks from the check", () => {
    const xml = definition("/vm/db", "/vm/log");
    const { start, world } = moved(present("a"), {
      xml,
      policy: { stated: xml },
      disks: [disk("/vm/db"), disk("/vm/log")],
    });
    world.stated = definition("/new/db", "/vm/log");
    expect(start).toThrow("its disk /vm/log is missing");
  });

  it.each([
    ["the recorded policy is unknown", undefined, definition("/new/db")],
    ["a block job has moved it since", definition("/vm/first"), definition("/new/db")],
    ["policy only swaps two disks", definition("/vm/db", "/new/db"), definition("/new/db", "/vm/db")],
    ["policy removes it", definition("/vm/db"), definition()],
    ["policy is invalid", definition("/vm/db"), "<domain"],
    [
      "policy puts an overlay on it",
      definition("/vm/db"),
      definition("/new/db").replace(
        "<target",
        "<backingStore type='file'><source file='/vm/db'/></backingStore><target",
      ),
    ],
  ])("is still required at its old path if %s", (_, before, stated) => {
    const { forecast, world } = moved(present("a"));
    world.records.set("db1", onDisk(before === undefined ? {} : { policy: { stated: before } }));
    world.stated = stated;
    expect(forecast()?.why).toBe("its disk /vm/db is missing; the data is on h1");
  });
});

describe("an unrecorded overlay", () => {
  const overlaid = (...overlays: string[]) => {
    const host = startingHost(onDisk());
    host.world.overlays.set("/vm/db", overlays);
    return host;
  };

  it("keeps the guest off, unless its hypervisor has no real disks", () => {
    const { start, world } = overlaid("/vm/top");
    expect(start).toThrow("below a newer overlay");
    world.runsLocally = false;
    expect(start).not.toThrow();
  });

  it.each([
    [false, "start /vm/db"],
    [true, "start /vm/topmost"],
  ])("is followed to the top of its chain only if the operator says so (%s)", (usesOverlay, last) => {
    const { start, world, check, seen } = overlaid("/vm/top");
    world.overlays.set("/vm/top", ["/vm/topmost"]);
    check.accept("db1", "ann", usesOverlay);
    start();
    expect(seen.steps.at(-1)).toBe(last);
  });

  it.each(["/vm/top", "/vm/topmost"])("is used if this host's own definition is on it (%s)", (path) => {
    const { start, world, seen } = overlaid("/vm/top");
    if (path !== "/vm/top") world.overlays.set("/vm/top", [path]);
    world.defined = definition(path);
    start();
    expect(seen.steps).toEqual(["converge", `start ${path}`]);
  });

  it("stays in this host's definition while the storage does not respond", () => {
    const { start, world } = overlaid();
    world.overlays.set("/vm/db", null);
    world.defined = definition("/vm/top");
    expect(start).toThrow("does not respond");
    expect(world.defined).toBe(definition("/vm/top"));
  });

  it("is not used if the recorded disk was written after it", () => {
    const { start, world, seen } = overlaid();
    world.defined = definition("/vm/top");
    start();
    expect(seen.steps.at(-1)).toBe("start /vm/db");
  });

  it("is not used above another disk than the recorded one", () => {
    const { start, world } = overlaid("/vm/top");
    world.defined = definition("/vm/top");
    world.files.set("/vm/db", present("other"));
    expect(start).toThrow("is not the disk that it last wrote");
  });

  it.each<[string, (host: ReturnType<typeof overlaid>) => unknown]>([
    ["it is gone", ({ world }) => world.overlays.clear()],
    ["its storage stops responding", ({ world }) => world.overlays.set("/vm/db", null)],
    ["an operator accepts it", ({ check }) => check.accept("db1", "ann", true)],
    ["the guest has started", ({ check }) => check.onStarted("db1")],
    ["ten minutes have passed", ({ advance }) => advance(600_000)],
  ])("makes the host unready from a refused start until %s", (_, change) => {
    const host = overlaid("/vm/top");
    const forecast = () => host.finish(host.check.dataObstacles(["db1"])).get("db1")?.why;
    expect(forecast()).toBeUndefined();
    expect(host.start).toThrow("below a newer overlay");
    expect(forecast()).toBe("it would start below a newer overlay: /vm/top on its disk vda");
    change(host);
    expect(forecast()).toBeUndefined();
  });

  it("is not chosen among several", () => {
    const { start, check } = overlaid("/vm/one", "/vm/other");
    check.accept("db1", "ann", true);
    expect(start).toThrow(/\/vm\/one on its disk vda and .*; set the correct one with `virsh edit db1`$/);
  });
});

it("does not take another host's local disk for its own after it has marked a replica in the record", () => {
  const fromH1 = onDisk({ disks: [disk("/vm/db", { ids: [] })] });
  const marked = { ...fromH1, epoch: 2, host: "h2", replicas: [{ resource: "r", config: 1, only: "h2" }] };
  const { world, start, seen } = startingHost(fromH1);
  world.onInspect = () => world.records.set("db1", marked);
  expect(start).toThrow("its disk /vm/db is on");
  world.onInspect = () => {};
  world.records.set("db1", { ...marked, applied: true });
  start();
  expect(seen.steps.at(-1)).toBe("start /vm/db");
});

describe("a guest that is off at its home without a domain", () => {
  const history = { packed: "x", revertsTo: [] };
  const undefinedHost = (extension = {}) => {
    const host = startingHost(onDisk({ host: "h2", applied: true, extension: { history, ...extension } }));
    host.world.wanted = "down";
    const redefine = () => host.finish(host.sequence.redefine("db1"));
    const changes = () => host.seen.steps.filter((step) => step !== "record at home");
    return { ...host, redefine, changes };
  };

  it("gets its recorded definition and snapshots once", () => {
    const { redefine, changes } = undefinedHost();
    expect([redefine(), redefine()]).toEqual([undefined, undefined]);
    expect(changes()).toEqual(["define /vm/db", "restore history"]);
  });

  it("stays undefined if another image has replaced its disk", () => {
    const { redefine, changes, world } = undefinedHost();
    world.files.set("/vm/db", present("other"));
    expect(redefine()).toContain("/vm/db is not the disk that it last wrote");
    expect(changes()).toEqual([]);
  });

  it("stays undefined if policy removes it while its disks are checked", () => {
    const { redefine, changes, world } = undefinedHost();
    world.onInspect = () => Object.assign(world, { wanted: "removed" });
    redefine();
    expect(changes()).toEqual([]);
  });

  it("takes the definition that it has under its former name", () => {
    const { redefine, changes, world } = undefinedHost({ formerNames: ["old"] });
    world.inactive = [{ name: "old", uuid }];
    world.otherDefinitions.set("old", definition("/vm/edited").replace("db1", "old"));
    redefine();
    expect(changes()).toEqual(["undefine old", "define /vm/edited", "restore history"]);
  });

  it.each([
    [[], []],
    [[{ name: "old", uuid }], ["undefine old"]],
  ])("is recorded as lacking its snapshots before it is defined (leftovers: %j)", (inactive, before) => {
    const { redefine, changes, world, seen } = undefinedHost({ formerNames: ["old"] });
    world.inactive = inactive;
    world.otherDefinitions.set("old", definition("/vm/db").replace("db1", "old"));
    world.onAboutToDefine = () => seen.steps.push("mark");
    redefine();
    expect(changes()).toEqual([...before, "mark", "define /vm/db", "restore history"]);
  });

  it("replaces the domain that an earlier guest has left under its name", () => {
    const { redefine, changes, world } = undefinedHost({ formerUuids: ["earlier"] });
    world.uuid = uuid;
    world.inactive = [{ name: "db1", uuid: "earlier" }];
    world.defined = definition("/vm/earlier").replace("</name>", "</name><uuid>earlier</uuid>");
    redefine();
    expect(changes()).toEqual(["undefine db1", "define /vm/db", "restore history"]);
  });

  it("is not started until it is defined", () => {
    const { world, seen, sequence, timers, start } = undefinedHost();
    world.recordAtHome = () => sleep(timers, 100);
    run(sequence.redefine("db1"));
    start();
    expect(seen.steps.join()).toBe("record at home,define /vm/db,restore history,record at home,converge,start /vm/db");
  });
});

describe("a disk that policy has added, and that the checks refuse", () => {
  const both = definition("/vm/db", "/vm/added").replaceAll("<source", "<driver type='qcow2'/>$&");
  const promising = (...places: string[]) => ({ now: { places }, before: undefined, planned: places });

  function withAddedDisk(fault: string, extension = {}) {
    const host = startingHost(onDisk({ xml: both, extension }));
    const { world } = host;
    world.promisedDisks = promising("/vm/db", "/vm/added");
    world.files.set("/vm/added", { ...present("b"), stamp: { bytes: 9, modifiedMs: 1 } });
    const shortfall = { neededBytes: 99, mayBeUnsynced: false };
    const disks = [disk("/vm/copy", { backing: ["/vm/added"], shared: true })];
    if (fault === "base of the overlay") world.overlays.set("/vm/added", ["/vm/top"]);
    if (fault === "incomplete") world.images.set("/vm/added", { is: "read", virtualBytes: 100, shortfall });
    if (fault === "backing image") {
      world.records.set("copy", onDisk({ guest: "copy", uuid: "other", xml: definition("/vm/copy"), disks }));
      world.files.set("/vm/copy", present("c"));
    }
    return { ...host, forecast: () => host.finish(host.check.dataObstacles(["db1"])).get("db1")?.why };
  }

  it.each(["base of the overlay", "incomplete", "backing image"])(
    "is to be detached, after which the guest starts at once: %s",
    (fault) => {
      const { start, world, seen, forecast } = withAddedDisk(fault);
      const advice = new RegExp(`${fault}.*; remove that disk from the policy with .berth detach db1 --disk vdb.$`);
      expect(start).toThrow(advice);
      expect(forecast()).toMatch(advice);
      world.promisedDisks = promising("/vm/db");
      world.onConverge = () => {
        world.defined = definition("/vm/db");
      };
      expect(forecast()).toBeUndefined();
      start();
      expect(seen.steps.at(-1)).toBe("start /vm/db");
    },
  );

  it("is left to the start of a guest that is off", () => {
    expect(withAddedDisk("incomplete", { off: "wanted" }).forecast()).toBeUndefined();
  });

  it("keeps a disposable guest off only if it has another guest's data", () => {
    const [own, others] = [withAddedDisk("incomplete"), withAddedDisk("backing image")];
    for (const { world } of [own, others]) world.isDisposable = true;
    own.start();
    expect(others.start).toThrow("backing image");
  });
});
