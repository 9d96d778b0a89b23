import { epochFloor, numberAfterReset } from "@berth/claims";
import { describe, expect, it } from "vitest";
import { sourceAt } from "../../src/disks.ts";
import { newRebuild, type Rebuild } from "../../src/rebuild/rebuild.ts";
import { backupTicks } from "../../src/rebuild/rebuild-keeper.ts";
import { run } from "../../src/task.ts";
import { disk, tpm } from "../start/fixtures.ts";
import { definition, present } from "../start/starting-host.ts";
import { backupOf, connect, nowMs, olderBackup, onShare, rebuiltFleet, rebuiltHost } from "./rebuilt-host.ts";

const withTpm = onShare({ firmware: [tpm({ ids: ["content 1"], files: { permall: "keys" } })] });
const stop = { guest: "db1", serial: 10, by: "ann" };

const epochAt = (wallClockMs: number) => newRebuild(1, { memberList: 1, wallClockMs }, []).epoch;

describe("a guest with a restored record", () => {
  it("starts on its shared disk, with its saved TPM and a warning", () => {
    const { h1 } = rebuiltFleet(backupOf(withTpm));
    expect(h1.status()).toBeUndefined();
    expect(h1.start()).toBe("/vm/db");
    expect(h1.seen.installed).toEqual(["/tpm"]);
    expect(h1.seen.logged).toContainEqual(expect.stringContaining("db1 gets the last saved copy of its TPM state"));
  });

  it("waits until every member has reported under its newest policy, or is removed", () => {
    const h2 = rebuiltHost("h2", olderBackup);
    h2.world.hasPolicy = false;
    const { h1 } = rebuiltFleet(backupOf(onShare()), h2);
    expect(h1.start).toThrow("a newer record may come from h2");
    h1.world.members = ["h1"];
    expect(h1.start()).toBe("/vm/db");
  });

  it.each([
    ["a local disk", { disks: [disk("/vm/db")] }, "is its newest copy"],
    ["an unidentified disk", { disks: [disk("/vm/db", { shared: true, ids: [] })] }, "is its newest copy"],
    ["replicas", { replicas: [{ resource: "r0", config: 2, only: "h1" }] }, "which replica is current"],
    ["an earlier promise", { policy: { stated: "earlier" } }, "its promise has changed"],
    ["only a definition", { serial: 0, disks: [] }, "without a record of its disks"],
  ])("waits for an operator if the record has %s", (_, change, why) => {
    const { h1 } = rebuiltFleet(backupOf(onShare(change)));
    expect(h1.start).toThrow(why);
    expect(h1.status()).toContain("`berth accept-data db1`");
    h1.check.accept("db1", "ann", false);
    expect(h1.start()).toBe("/vm/db");
  });

  it("has no replica that counts as current or stale", () => {
    const { h1 } = rebuiltFleet(backupOf(onShare({ replicas: [{ resource: "r0", config: 2, only: "h1" }] })));
    expect(h1.records.get("db1")?.replicas).toEqual([{ resource: "r0", config: 2, isUnverified: true }]);
  });

  it("waits for a missing disk, and status names the command", () => {
    const { h1 } = rebuiltFleet(backupOf(onShare()));
    h1.world.files.clear();
    expect(h1.status()).toMatch(/is missing.*`berth accept-data db1`/);
  });

  it("waits if a pool has a volume of it that the record lacks, or cannot be listed", () => {
    const { h1 } = rebuiltFleet(backupOf(onShare()));
    h1.world.volumes = () => ["berth-db1-vda-0123abcd-moved"];
    expect(h1.start).toThrow("lacks the volume berth-db1-vda-0123abcd-moved");
    h1.world.volumes = () => {
      throw new Error("not mounted");
    };
    expect(h1.start).toThrow("not mounted");
    h1.world.volumes = () => ["berth-db1-copy-vda-0123abcd"];
    expect(h1.start()).toBe("/vm/db");
  });

  it("keeps a definition and TPM that have survived without their record", () => {
    const h2 = rebuiltHost("h2", backupOf(withTpm));
    h2.world.defined = definition("/vm/newer");
    h2.world.files.set("/tpm", present("newer"));
    expect(rebuiltFleet(backupOf(withTpm), h2).h1.start).toThrow("its domain on h2 may be newer");
    h2.check.accept("db1", "ann", false);
    expect(h2.start()).toBe("/vm/newer");
    expect(h2.seen.installed).toEqual([]);
  });
});

describe("of several records", () => {
  const newer = onShare({ epoch: 9, host: "h2", xml: definition("/vm/new"), disks: [disk("/vm/new")], applied: true });

  it("that of a surviving host outranks an older backup", () => {
    const { h1, h2 } = rebuiltFleet(backupOf(onShare()), rebuiltHost("h2", undefined, newer));
    h2.world.files.set("/vm/new", present("a"));
    expect(h1.start).toThrow("/vm/new is missing");
    expect(h2.start()).toBe("/vm/new");
  });

  it("an older one is not used while a newer one is on its way", () => {
    const [h1, h2] = [rebuiltHost("h1", backupOf(onShare())), rebuiltHost("h2", backupOf(newer))];
    h1.reset();
    h2.keeper.learn(h1.keeper.rebuild as Rebuild);
    h1.keeper.learn(h2.keeper.rebuild as Rebuild);
    expect(h1.start).toThrow("a newer one has not reached this host");
  });

  it("none is used if a later one has a lower epoch", () => {
    const h2 = rebuiltHost("h2", backupOf(onShare({ epoch: 1 }), [], 100));
    expect(rebuiltFleet(backupOf(onShare()), h2).h1.start).toThrow("the hosts disagree");
  });

  it("those of the rebuilt fleet outrank all saved ones, even if the clock is behind", () => {
    expect(rebuiltFleet(olderBackup).h2.keeper.epochFloor("db1", "gossip")).toBe(epochAt(nowMs));
    expect(newRebuild(1, { memberList: 1, wallClockMs: 0 }, [nowMs]).epoch).toBeGreaterThan(nowMs);
  });

  it("those of a fleet that was reset before its loss stay below the rebuild's epoch, although no backup has them", () => {
    const number = numberAfterReset(1, { memberList: 1, wallClockMs: nowMs - 3_600_000 });
    expect(epochAt(nowMs)).toBeGreaterThan(epochFloor({ number }) + 500_000);
  });

  it.each([1_000, 899_000, 900_000, 86_400_000])("a rebuild outranks one from the same backup %i ms before", (ms) => {
    expect(epochAt(nowMs + ms)).toBeGreaterThan(epochAt(nowMs));
  });
});

describe("a guest without a record", () => {
  it("waits on a restored host before the reset, when gossip mode could start it", () => {
    expect(rebuiltHost("h1", olderBackup).start).toThrow("has not reached a quorum yet");
  });

  it("waits and gets no disk, also on a host that joins later, unless its data is disposable", () => {
    const h3 = rebuiltHost("h3");
    connect(rebuiltFleet(olderBackup).h1, h3);
    expect(h3.start).toThrow("without a record");
    expect(h3.check.awaitsRestore("db1", undefined)).toBe(true);
    h3.world.isDisposable = true;
    expect(h3.start()).toBe("/vm/db");
  });

  it("has a status that warns of an empty disk", () => {
    const { h1 } = rebuiltFleet(olderBackup);
    h1.world.files.clear();
    expect(h1.status()).toContain("would get an empty disk at /vm/db");
  });

  it("no longer waits once the rebuilt fleet has recorded it", () => {
    const { h1 } = rebuiltFleet(olderBackup);
    run(h1.records.offer(onShare({ epoch: epochAt(nowMs) + 1 })));
    expect(h1.status()).toBeUndefined();
  });

  it("is not accepted below an overlay that was never reported", () => {
    const { h1 } = rebuiltFleet(olderBackup);
    h1.world.overlays = ["/vm/top"];
    h1.check.accept("db1", "ann", false);
    expect(h1.start).toThrow("newer overlay");
    expect(h1.start, "the retry").toThrow("--overlay");
    expect(h1.status()).toContain("`berth accept-data db1 --overlay`");
    h1.check.accept("db1", "ann", true);
    expect(h1.start()).toBe("/vm/top");
  });

  it("is new if Berth has created it since, even under an earlier name", () => {
    const { h1 } = rebuiltFleet(olderBackup);
    h1.world.creation = "since";
    expect(h1.start()).toBe("/vm/db");
  });

  it("claims above the rebuild's epoch in quorum mode while a member may still bring an earlier guest's record", () => {
    const h1 = rebuiltHost("h1", olderBackup);
    h1.reset();
    h1.world.creation = "since";
    expect(h1.keeper.epochFloor("later", "quorum")).toBe(epochAt(nowMs));
    expect(h1.keeper.epochFloor("later", "gossip")).toBeUndefined();
  });

  it("waits although Berth has created it since, if a saved record of its name may be its own", () => {
    const { h1 } = rebuiltFleet(backupOf(onShare({ disks: [disk("/vm/db")] })));
    h1.world.creation = "since";
    expect(h1.start).toThrow("is its newest copy");
  });

  it("is new if policy first names it later, unless it has an earlier tag, or a TPM and an existing disk", () => {
    const { h1 } = rebuiltFleet(olderBackup);
    h1.world.promised.push("later");
    h1.keeper.tick();
    expect(h1.status("later")).toBeUndefined();
    expect(h1.keeper.epochFloor("later", "quorum")).toBeUndefined();
    h1.world.tpmDisks = [sourceAt("/vm/db")];
    expect(h1.status("later")).toContain("a new TPM");
    h1.world.creation = "before";
    expect(h1.status("later")).toContain("without a record");
  });
});

describe("a saved stop", () => {
  it("applies on every host, for the time that it has left", () => {
    const h2 = rebuiltHost("h2", backupOf(onShare(), [{ ...stop, untilMs: nowMs + 500 }]));
    const { h1 } = rebuiltFleet(backupOf(onShare()), h2);
    for (const { seen } of [h1, h2]) expect(seen.stops.get("db1")).toEqual({ ...stop, remainingMs: 500 });
  });

  it("is lifted by a later backup", () => {
    const h2 = rebuiltHost("h2", backupOf(onShare(), [{ ...stop, serial: 11, untilMs: 0 }]));
    expect(rebuiltFleet(backupOf(onShare(), [stop]), h2).h1.seen.stops.get("db1")?.remainingMs).toBe(0);
  });

  it("does not stop a guest that already runs in the rebuilt fleet", () => {
    const [h1, h2] = [rebuiltHost("h1", olderBackup), rebuiltHost("h2", backupOf(onShare(), [stop]))];
    h1.reset();
    h1.world.isActive = true;
    h1.keeper.tick();
    connect(h1, h2);
    for (const { seen } of [h1, h2]) expect(seen.stops.size).toBe(0);
  });

  it("is not taken to be absent if no backup has the stops", () => {
    expect(rebuiltFleet({ ...backupOf(onShare()), stops: undefined }).h1.start).toThrow("whether it was stopped");
  });
});

describe("a host that is restored into a living fleet", () => {
  it.each([false, true])("uses no saved stop or record (rebuilt earlier: %s)", (wasRebuilt) => {
    const h2 = rebuiltHost("h2", backupOf(onShare(), [stop]));
    if (wasRebuilt) h2.keeper.learn(rebuiltFleet(backupOf(onShare(), [stop])).h1.keeper.rebuild as Rebuild);
    h2.world.isAdmitted = true;
    for (let ticks = 0; ticks < backupTicks; ticks += 1) h2.keeper.tick();
    expect(h2.seen.stops.size).toBe(0);
    expect(h2.records.guests).toEqual([]);
    expect(h2.seen.isDiscarded).toBe(true);
    expect(h2.status("new")).toBeUndefined();
  });

  it("supplies the TPM state that a witness's record names", () => {
    const h2 = rebuiltHost("h2", backupOf(withTpm));
    run(h2.records.offer(onShare({ epoch: 9, firmware: [tpm({ ids: ["content 1"] })] })));
    h2.keeper.tick();
    expect(h2.records.get("db1")).toMatchObject({ epoch: 9, firmware: withTpm.firmware });
  });
});

it("takes no reset for a rebuild if the host has kept its registers or its records", () => {
  expect(rebuiltHost("h1", olderBackup).keeper.beginsAtReset(true, 1, 1)).toBeUndefined();
  expect(rebuiltHost("h1", undefined, onShare()).keeper.beginsAtReset(false, 1, 1)).toBeUndefined();
});

it("takes the reset of a host without registers, records or a backup for a rebuild", () => {
  expect(rebuiltHost("h1").keeper.beginsAtReset(false, 1, 1)).toMatchObject({ isComplete: false });
});

it("changes nothing at a tick of a host that was never restored", () => {
  const { keeper, world, seen } = rebuiltHost("h1", undefined, onShare());
  world.isAdmitted = true;
  for (let ticks = 0; ticks < backupTicks; ticks += 1) keeper.tick();
  expect([keeper.rebuild, keeper.isUndecided, seen.isDiscarded]).toEqual([undefined, false, false]);
});
