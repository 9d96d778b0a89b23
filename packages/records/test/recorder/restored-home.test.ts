import { expect, test } from "vitest";
import { disk, record, tpm } from "../start/fixtures.ts";
import { domainXml, recordingHost } from "./recording-host.ts";

/** db1 last ran on h2. A restore has defined it on h1, with another disk. */
function restoringHost(changes: object = {}) {
  const host = recordingHost([
    record({ epoch: 4, serial: 2, host: "h2", disks: [disk("/vm/old")], firmware: [tpm()] }),
  ]);
  const restored = { state: "off", view: { owned: false, stoppedBy: "ann" }, inactive: domainXml({ disk: "/vm/new" }) };
  Object.assign(host.world, restored, changes);
  return { ...host, restore: (epochFloor = 0) => host.finish(host.recorder.home.recordRestore("db1", epochFloor)) };
}

test("a restore makes this host the guest's home, without the firmware state that its backup lacks", () => {
  const { restore, records, seen } = restoringHost();
  restore();
  const held = records.get("db1");
  expect(held).toMatchObject({ host: "h1", disks: [{ source: { place: "/vm/new" } }], extension: { off: "stopped" } });
  expect(held?.firmware.map(({ kind }) => kind)).toEqual(["nvram"]);
  expect(seen.published).toHaveLength(1);
  expect([...seen.watches.values()]).toEqual([["/nvram/db1"]]);
});

test("the record of a restore after a rebuild has the rebuild's epoch", () => {
  const { restore, records } = restoringHost();
  restore(900);
  expect(records.get("db1")?.epoch).toBe(900);
});

test.each([
  ["is not defined here", { inactive: undefined }, "not defined here"],
  ["is no longer stopped", { view: { owned: false } }, "started meanwhile"],
  ["is owned here", { view: { owned: true, stoppedBy: "ann" } }, "started meanwhile"],
  ["is claimed by another host", { view: { claim: { owner: "h2" }, stoppedBy: "ann" } }, "started meanwhile"],
  ["runs", { state: "running" }, "started meanwhile"],
])("a restore is not recorded if the guest %s", (_, changes, why) => {
  const { restore, records } = restoringHost(changes);
  expect(restore).toThrow(why);
  expect(records.get("db1")?.host).toBe("h2");
});
