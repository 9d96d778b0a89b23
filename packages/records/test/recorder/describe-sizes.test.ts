import { describe, expect, test } from "vitest";
import type { FoundDisk } from "../../src/disks.ts";
import { chain, file, running, stopped } from "./recorded-guest.ts";
import { domainXml } from "./recording-host.ts";

const sized = (bytes: number, id = "db", modifiedMs = 1): FoundDisk => ({ ...file(id), stamp: { bytes, modifiedMs } });
const raw = (bytes: number) => ({ format: "raw", virtualBytes: bytes, fileBytes: bytes });

describe("the recorded size of a running guest's raw disk", () => {
  test("follows its growth, without any change of the definition", () => {
    const { world, tick, extension } = running();
    expect(extension()?.sizes).toEqual({ "/vm/db": raw(9) });
    world.files.set("/vm/db", sized(20));
    tick();
    expect(extension()?.sizes).toEqual({ "/vm/db": raw(20) });
  });

  test.each([
    [5, 5],
    [9, 9],
    [undefined, 9],
  ])("with a file of 5 bytes and a process that sees %s is %s", (capacityBytes, recorded) => {
    const { world, tick, extension } = running();
    world.capacityBytes = capacityBytes;
    world.files.set("/vm/db", sized(5));
    tick();
    expect(extension()?.sizes).toEqual({ "/vm/db": raw(recorded) });
  });

  test("stays while its storage does not respond, and when it becomes a backing image", () => {
    const { world, use, extension } = running();
    world.files.set("/vm/db", { status: { is: "unknown", why: "no response" }, shared: false, ids: [] });
    use(domainXml({ more: "<serial>edited</serial>" }));
    expect(extension()?.sizes).toEqual({ "/vm/db": raw(9) });
    use(chain("/vm/overlay", "/vm/db").replace('<source file="/vm/db"/>', '<format type="raw"/>$&'));
    expect(extension()?.sizes?.["/vm/db"]).toEqual(raw(9));
  });

  test("is measured anew by the next run", () => {
    const { world, poll, start, settle, extension } = running();
    poll("off");
    world.files.set("/vm/db", sized(5));
    start();
    settle();
    expect(extension()?.sizes).toEqual({ "/vm/db": raw(5) });
  });
});

describe("a stop", () => {
  function stopWith(here: FoundDisk, wanted: "down" | "running" = "down") {
    const host = running();
    host.change();
    host.world.wanted = wanted;
    host.world.files.set("/vm/db", here);
    host.poll("off");
    return host.extension()?.sizes?.["/vm/db"];
  }

  test.each([9, 20])("records the last size, %s, and the time of the last write", (bytes) => {
    expect(stopWith(sized(bytes, "db", 7))).toEqual({ ...raw(bytes), stoppedMs: 7 });
  });

  test("records neither for a file that is already being replaced, or for a guest that has crashed", () => {
    expect([stopWith(sized(5)), stopWith(sized(20, "copy")), stopWith(sized(9), "running")]).toEqual(
      Array(3).fill(raw(9)),
    );
  });

  test("does not wait for storage that hangs", () => {
    const { world, change, poll, advance, extension } = running();
    change();
    Object.assign(world, { wanted: "down", inspectMs: 10_000 });
    poll("off");
    advance(2_000);
    expect(extension()).toMatchObject({ off: "stopped", sizes: { "/vm/db": raw(9) } });
  });
});

test.each([5, 20])("the home keeps the size of the last run when it finds a new file of %s bytes", (bytes) => {
  const { world, tick, record } = stopped();
  world.files.set("/vm/db", sized(bytes, "copy"));
  tick();
  expect(record()).toMatchObject({ disks: [{ ids: ["copy"] }], extension: { sizes: { "/vm/db": raw(9) } } });
});

test("the home passes a size on to a disk in another directory, and forgets that of a replaced disk", () => {
  const { world, tick, extension } = stopped();
  world.inactive = domainXml({ disk: "/new/db" });
  tick();
  expect(extension()?.sizes).toMatchObject({ "/new/db": raw(9) });
  world.inactive = domainXml({ disk: "/new/other" });
  tick();
  expect(extension()?.sizes).toBeUndefined();
});

test("a restore from a backup forgets all sizes", () => {
  const { recorder, finish, extension } = stopped();
  finish(recorder.home.recordRestore("db1", 0));
  expect(extension()?.sizes).toBeUndefined();
});

test("a qcow2 disk is recorded once in a run, with the size in its header and with any missing end", () => {
  const { world, use, extension } = running();
  const shortfall = { neededBytes: 12, mayBeUnsynced: false };
  world.images.set("/vm/overlay", { is: "read", virtualBytes: 100, shortfall });
  const xml = domainXml({ disk: "/vm/overlay", more: '<driver type="qcow2"/>' });
  use(xml);
  world.files.set("/vm/overlay", sized(20, "overlay"));
  use(xml.replace("<os>", "<title>edited</title><os>"));
  expect(extension()?.sizes).toEqual({
    "/vm/overlay": { format: "qcow2", virtualBytes: 100, fileBytes: 9, isShort: true },
  });
});
