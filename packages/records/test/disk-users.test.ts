import { expect, test } from "vitest";
import { isAttached, isReleased, type WantedDisk } from "../src/disk-users.ts";
import { sourceAt } from "../src/disks.ts";
import type { RecordedDisk } from "../src/state-record.ts";

const wanted: WantedDisk = { fingerprint: { shared: true, ids: ["data"] }, isAt: ({ place }) => place === "/data" };
const device = (flag = "") => `<disk type='file'><source file='/data'/>${flag}</disk>`;

function record(devices: string, ...disks: Partial<RecordedDisk>[]) {
  const base = { target: "vdb", source: sourceAt("/data"), backing: [], shared: true, ids: ["data"] };
  return { xml: `<domain><devices>${devices}</devices></domain>`, disks: disks.map((disk) => ({ ...base, ...disk })) };
}

test("a disk is released only once it has left the process, the definition and the backing chains", () => {
  expect(isReleased(record("", {}), wanted)).toBe(false);
  expect(isReleased(record(device()), wanted)).toBe(false);
  expect(isReleased(record("", { source: sourceAt("/top"), ids: ["top"], backing: ["/data"] }), wanted)).toBe(false);
  expect(isReleased(record("", { source: sourceAt("/root"), ids: ["root"] }), wanted)).toBe(true);
});

test("an attached disk is recognized under another path, and by its path if it could not be inspected", () => {
  expect(isAttached(record("", { source: sourceAt("/link") }), wanted)).toBe(true);
  expect(isAttached(record("", { ids: [] }), wanted)).toBe(true);
});

test("neither a shareable disk nor another host's local file of that name counts as attached", () => {
  expect(isAttached(record(device("<shareable/>"), {}), wanted)).toBe(false);
  expect(isAttached(record("", { shared: false, ids: ["other"] }), wanted)).toBe(false);
});
