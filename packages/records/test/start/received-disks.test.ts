import { expect, test } from "vitest";
import { withReceivedDisks } from "../../src/start/received-disks.ts";
import { disksOf } from "../../src/written-disks.ts";
import { disk } from "./fixtures.ts";
import { definition, onDisk, present, startingHost } from "./starting-host.ts";

const disks = [disk("/a", { backing: ["/base-a"] }), disk("/b", { target: "vdb", backing: ["/base-b"] })];
const bases = ["/base-a", "/base-b"].map((path) => ({ path, shared: false, ids: [path] }));
const held = onDisk({ xml: definition("/a", "/b"), disks, extension: { bases } });
const received = { epoch: 1, host: "h1", copies: [{ path: "/a", shared: false, ids: ["copy"] }] };

test("a copy replaces its original and the images below it, and no other disk", () => {
  expect(withReceivedDisks(held, received)).toEqual({
    ...held,
    disks: [disk("/a", { ids: ["copy"] }), disks[1]],
    extension: { bases: [bases[1]] },
  });
});

test.each([{ epoch: 2 }, { host: "h3" }])("a copy does not count for another run (%o)", (change) => {
  expect(withReceivedDisks({ ...held, ...change }, received).disks).toEqual(disks);
});

test.each([
  ["vda", "copy"],
  ["vdb", "a"],
  [undefined, "a"],
])("a pool volume is matched with its copy by the target (%s)", (target, id) => {
  const volume = disk("", { source: { type: "volume", place: "tank/a", servers: [] } });
  const copies = received.copies.map((copy) => ({ ...copy, target }));
  expect(withReceivedDisks(onDisk({ disks: [volume] }), { ...received, copies }).disks[0]?.ids).toEqual([id]);
});

test("a copy never starts above the backing images of its original, and other disks keep theirs", () => {
  const xml = held.xml.replaceAll("<target", "<backingStore type='file'><source file='/base'/></backingStore><target");
  const { world, start, check, finish, acquire } = startingHost(onDisk({ xml, disks }));
  world.files.set("/a", present("copy")).set("/b", present("a"));
  world.received = received;
  const { xml: forecast = "", disks: expected = [] } = check.recordToStart("db1") ?? {};
  expect([disksOf(forecast)[0]?.backing, expected[0]?.backing]).toEqual([[], []]);
  start();
  expect(disksOf(world.defined ?? "").map(({ backing }) => backing)).toEqual([[], ["/base"]]);
  expect(() => finish(check.admitManual("db1", undefined, xml, acquire))).toThrow("copied here as one image");
});
