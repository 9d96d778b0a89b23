import { describe, expect, test } from "vitest";
import type { FoundDisk } from "../../src/disks.ts";
import type { ImageLayout, ImageReading } from "../../src/image-sizes.ts";
import type { RecordedSize } from "../../src/record-extension.ts";
import { disk } from "./fixtures.ts";
import { onDisk, present, startingHost } from "./starting-host.ts";

const file = (bytes: number, modifiedMs = 1): FoundDisk => ({ ...present("a"), stamp: { bytes, modifiedMs } });
const layout = (change: Partial<ImageLayout> = {}): ImageLayout => ({ is: "read", virtualBytes: 100, ...change });
const short = layout({ shortfall: { neededBytes: 60, mayBeUnsynced: false } });
const unsynced = layout({ shortfall: { neededBytes: 60, mayBeUnsynced: true } });
const unfinished = layout({ isUnfinished: true });

const raw: RecordedSize = { format: "raw", virtualBytes: 100, fileBytes: 100 };
const crashed: RecordedSize = { format: "qcow2", virtualBytes: 100, fileBytes: 40 };
const stopped: RecordedSize = { ...crashed, stoppedMs: 1 };

function domain(format: string, path = "/vm/db", more = ""): string {
  const driver = format === "" ? "" : `<driver type='${format}'/>`;
  return `<domain><name>db1</name><devices><disk type='file'>${driver}<source file='${path}'/>${more}<target dev='vda'/></disk></devices></domain>`;
}

/** h2 has `here` at /vm/db, and a record of db1 with `size` for it. */
function host(format: string, size: RecordedSize | undefined, here: FoundDisk, reading: ImageReading = layout()) {
  const xml = domain(format);
  const starting = startingHost(onDisk({ xml, ...(size && { extension: { sizes: { "/vm/db": size } } }) }));
  starting.world.files.set("/vm/db", here);
  starting.world.images.set("/vm/db", reading);
  return {
    ...starting,
    obstacle: (definition = xml) => starting.finish(starting.check.checkChain("db1", definition)).obstacle,
    forecast: () => starting.finish(starting.check.dataObstacles(["db1"])).get("db1"),
  };
}

describe("a raw disk", () => {
  test("that is shorter than recorded keeps the guest off, and the refusal names the file and the remedies", () => {
    const { start, seen } = host("raw", raw, file(99));
    expect(start).toThrow(
      "its disk /vm/db is incomplete: it has 99 of the 100 bytes that the guest last had; finish or repeat its copy; `berth accept-data db1` on h2 starts it with the data there",
    );
    expect(seen.steps).not.toContain("start /vm/db");
  });

  test.each([
    ["of the recorded size", "raw", raw, file(100), false],
    ["that has grown", "raw", raw, file(200), false],
    ["without a recorded size", "raw", undefined, file(1), false],
    ["that is a device", "raw", raw, present("a"), false],
    ["that is short and has no stated format", "", raw, file(99), true],
    ["that is short and encrypted", "luks", raw, file(99), true],
    ["that is shorter than the qcow2 disk that it was", "raw", stopped, file(99), true],
    ["that was converted to a smaller qcow2 file", "qcow2", raw, file(9), false],
    ["that was converted to another format", "vmdk", raw, file(9), false],
  ])("%s is refused: %5$s", (_, format, size, here, isRefused) => {
    expect(host(format, size, here).obstacle() !== undefined).toBe(isRefused);
  });

  test("is read only if it was written after the guest's stop, and refused if its writer has not finished", () => {
    const untouched = host("raw", { ...raw, stoppedMs: 1 }, file(100), unfinished);
    expect([untouched.obstacle(), untouched.seen.read]).toEqual([undefined, []]);
    expect(host("raw", { ...raw, stoppedMs: 1 }, file(100, 2), unfinished).obstacle()).toContain(
      "has not reached its end",
    );
    expect(host("raw", { ...raw, stoppedMs: 1 }, file(100, 2)).obstacle()).toBeUndefined();
  });

  test("keeps its size in another directory, but not under another name", () => {
    const { world, obstacle } = host("raw", raw, file(100));
    for (const path of ["/new/db", "/vm/other"]) world.files.set(path, file(50));
    expect(obstacle(domain("raw", "/new/db"))).toContain("/new/db is incomplete");
    expect(obstacle(domain("raw", "/new/db").replace("vda", "vdb"))).toBeUndefined();
    expect(obstacle(domain("raw", "/vm/other"))).toBeUndefined();
  });

  test("that a migration has brought is not compared with its original", () => {
    const { world, obstacle } = host("raw", raw, file(99));
    world.received = { host: "h1", epoch: 1, copies: [{ path: "/vm/db", shared: false, ids: ["a"] }] };
    expect(obstacle()).toBeUndefined();
  });
});

describe("a qcow2 disk", () => {
  test.each([
    ["is compacted or reverted to a smaller size", stopped, 10, layout({ virtualBytes: 5 }), undefined],
    ["lacks a table or synced data", stopped, 20, short, "it has 20 bytes, and its qcow2 tables need at least 60"],
    ["lacks them after a crash", crashed, 50, short, "need at least 60"],
    ["lacks them and has no recorded size", undefined, 50, short, "need at least 60"],
    ["lacks unsynced data after a crash", crashed, 40, unsynced, undefined],
    ["lacks unsynced data as it did at the stop", stopped, 40, unsynced, undefined],
    ["lacks unsynced data and has no recorded size", undefined, 40, unsynced, undefined],
    ["lacks such data and is shorter than during the run", crashed, 39, unsynced, "need at least 60"],
    ["lacks such data and has another length than at the stop", stopped, 50, unsynced, "need at least 60"],
    ["is unfinished after a crash", crashed, 50, unfinished, undefined],
    ["is unfinished and has another length than at the stop", stopped, 50, unfinished, "has not reached its end"],
    ["was already short when the run began", { ...crashed, isShort: true }, 40, short, undefined],
    ["has become shorter still", { ...crashed, isShort: true }, 39, short, "need at least 60"],
    ["may not be read by the agent", stopped, 20, { is: "unreadable" }, undefined],
  ] as const)("that %s", (_, size, bytes, reading, problem) => {
    const obstacle = host("qcow2", size, file(bytes, 2), reading).obstacle();
    expect(obstacle).toEqual(problem && expect.stringContaining(problem));
  });

  test("is read thoroughly only if the guest has not left it like this", () => {
    const hosts = [40, 39].map((bytes) => host("qcow2", crashed, file(bytes)));
    for (const { obstacle } of hosts) obstacle();
    expect(hosts.map(({ seen }) => seen.read)).toEqual([["/vm/db"], ["all of /vm/db"]]);
  });

  test("is not inspected a second time", () => {
    const { obstacle, seen } = host("qcow2", crashed, file(40));
    expect([obstacle(), seen.inspections]).toEqual([undefined, 1]);
  });
});

test("a file of another format is not read", () => {
  const { obstacle, seen } = host("vmdk", undefined, file(9), short);
  expect([obstacle(), seen.read]).toEqual([undefined, []]);
});

describe("a backing image", () => {
  const stating = (below: string) =>
    `<backingStore type='file'><format type='qcow2'/><source file='/vm/base'/>${below}</backingStore>`;

  function stacked(format: string | undefined, size?: RecordedSize) {
    const stack = host("qcow2", crashed, file(40), layout({ backing: { path: "/vm/base", format } }));
    const sizes = size && { extension: { sizes: { "/vm/base": size } } };
    stack.world.records.set("db1", onDisk({ xml: domain("qcow2"), ...sizes }));
    stack.world.files.set("/vm/base", file(50));
    return stack;
  }

  test.each([
    ["qcow2", undefined, "its qcow2 tables need"],
    [undefined, undefined, "its qcow2 tables need"],
    ["raw", raw, "it has 50 of the 100 bytes"],
    [undefined, raw, "it has 50 of the 100 bytes"],
  ])("that the header names with the format %s is checked too", (format, size, problem) => {
    const { world, obstacle } = stacked(format, size);
    world.images.set("/vm/base", short);
    expect(obstacle()).toMatch(new RegExp(`^its backing image /vm/base is incomplete: .*${problem}`));
  });

  test("is the one that the definition states, whatever the header names", () => {
    const { world, obstacle, seen } = stacked("qcow2");
    world.files.set("/vm/below", file(50));
    world.images.set("/vm/db", layout({ backing: { path: "/vm/moved", format: "qcow2" } }));
    world.files.set("/vm/moved", file(50));
    world.images.set("/vm/base", layout({ backing: { path: "/vm/below", format: "qcow2" } }));
    for (const below of ["", "<backingStore/>"]) obstacle(domain("qcow2", "/vm/db", stating(below)));
    expect(seen.read).toEqual(["/vm/db", "/vm/base", "/vm/below", "/vm/db", "/vm/base"]);
  });

  test("does not get the size of a disk of the same name", () => {
    const { world, obstacle } = host(
      "qcow2",
      crashed,
      file(40),
      layout({ backing: { path: "/old/db", format: "raw" } }),
    );
    world.files.set("/old/db", file(50));
    expect(obstacle()).toBeUndefined();
  });

  test("that names itself does not keep the check busy", () => {
    const { obstacle, seen } = host(
      "qcow2",
      crashed,
      file(40),
      layout({ backing: { path: "/vm/db", format: "qcow2" } }),
    );
    expect([obstacle(), seen.read.length]).toEqual([undefined, 200]);
  });

  test("that has become shorter is an obstacle to readiness", () => {
    const { world, forecast } = stacked("raw");
    const bases = [{ path: "/vm/base", shared: false, ids: ["a"], isWritten: true as const }];
    const disks = [disk("/vm/db", { backing: ["/vm/base"] })];
    world.records.set("db1", onDisk({ xml: domain("qcow2"), disks, extension: { bases, sizes: { "/vm/base": raw } } }));
    expect(forecast()).toMatchObject({ source: "/vm/base", isUnknown: false });
  });
});

test("accepted data starts on an incomplete disk, with a warning", () => {
  const { check, start, seen, forecast } = host("raw", raw, file(50));
  check.accept("db1", "ann", false);
  expect(forecast()).toBeUndefined();
  start();
  expect(seen.steps.at(-1)).toBe("start /vm/db");
  expect(seen.logs).toMatchObject([{ code: "GUEST_OTHER_DATA", text: expect.stringContaining("is incomplete") }]);
});

test("a job learns of an incomplete copy, but not of one that is accepted or cannot be checked", () => {
  const { world, check, finish } = host("qcow2", stopped, file(20), short);
  const why = () => finish(check.commandObstacle("db1", domain("qcow2"), "copy"));
  expect(why()).toContain("its disk /vm/db is incomplete");
  world.images.set("/vm/db", { is: "unknown", why: "/vm does not respond" });
  expect(why()).toBeUndefined();
  world.images.set("/vm/db", short);
  check.accept("db1", "ann", false);
  expect(why()).toBeUndefined();
});

test("a start by hand is refused too", () => {
  const { world, check, finish, acquire } = host("raw", raw, file(50));
  world.records.set("db1", onDisk({ ...world.records.get("db1"), applied: true }));
  expect(() => finish(check.admitManual("db1", undefined, domain("raw"), acquire))).toThrow("is incomplete");
});

describe("readiness", () => {
  test("reports a rewritten disk as a start would, until its copy is complete", () => {
    const { world, forecast, obstacle } = host("qcow2", stopped, file(20), short);
    expect(forecast()).toEqual({
      why: `${obstacle()}, or run \`berth accept-data db1\``,
      source: "/vm/db",
      isUnknown: false,
    });
    world.images.set("/vm/db", { is: "unknown", why: "/vm does not respond" });
    expect(forecast()).toMatchObject({
      why: "its disk /vm/db cannot be checked: /vm does not respond",
      isUnknown: true,
    });
    world.images.delete("/vm/db");
    expect(forecast()).toBeUndefined();
  });

  test("reads no file that the guest may be writing, or has left untouched", () => {
    for (const { forecast, seen } of [host("qcow2", crashed, file(50)), host("qcow2", stopped, file(40))])
      expect([forecast(), seen.read]).toEqual([undefined, []]);
  });

  test.each(["policy changes", "data is accepted", "ten minutes have passed"])(
    "reports what a start has found, even without a record, until %s",
    (end) => {
      const { world, check, advance, forecast, obstacle } = host("qcow2", undefined, file(20), short);
      world.records.clear();
      expect([forecast(), obstacle()]).toEqual([undefined, expect.stringContaining("is incomplete")]);
      expect(forecast()?.why).toContain("is incomplete");
      if (end === "policy changes") world.stated = domain("qcow2", "/vm/other");
      else if (end === "data is accepted") check.accept("db1", "ann", false);
      else advance(600_000);
      expect(forecast()).toBeUndefined();
    },
  );
});

test.each([
  ["is shorter than the disk", file(99), true],
  ["is as long as the disk", file(100), false],
  ["is a device", present("b"), false],
])("a qcow2 image is incomplete or not if its external data file %s", (_, data, isIncomplete) => {
  const { world, obstacle } = host("qcow2", stopped, file(40), layout({ dataFile: "/vm/data" }));
  world.files.set("/vm/data", data);
  expect(obstacle()).toEqual(isIncomplete ? expect.stringContaining("/vm/data has 99 of 100 bytes") : undefined);
});
