import { expect, test } from "vitest";
import { withReceivedDisks } from "../../src/start/received-disks.ts";
import { disk } from "./fixtures.ts";
import { definition, onDisk } from "./starting-host.ts";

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

test.each([
  { epoch: 2 },
  { host: "h3" },
  { xml: held.xml.replace("<target", "<backingStore type='file'><source file='/base-a'/></backingStore><target") },
])("a copy does not count for another run, or above a backing image that the definition names (%#)", (change) => {
  expect(withReceivedDisks({ ...held, ...change }, received).disks).toEqual(disks);
});
