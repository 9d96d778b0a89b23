import { expect, test } from "vitest";
import { sourceAt } from "../../src/disks.ts";
import { domainXml, recordingHost } from "./recording-host.ts";

/** h1 has the record that the lost host h2 made, and has been asked to delete the guest's disks. */
function recordDeletion({ shared = true, ...changes }: Record<string, unknown> & { shared?: boolean }) {
  const disks = [{ target: "vda", source: sourceAt("/vm/db"), backing: [], shared, ids: ["disk"] }];
  const version = { epoch: 4, serial: 2, host: "h2", applied: false };
  const record = { ...version, guest: "db1", uuid: "", xml: domainXml(), disks, firmware: [] };
  const { world, recorder, finish, seen } = recordingHost([{ ...record, extension: { mounts: { "/vm/db": "/vm" } } }]);
  const disk = { status: { is: "missing" }, shared, ids: [], mount: "/vm" };
  Object.assign(world, { state: "off", view: { owned: false }, wanted: "removed", disk }, changes);
  finish(recorder.home.recordDeletion("db1", []));
  return seen.published;
}

test("another host records the deletion of shared disks as the lost home's next version", () => {
  expect(recordDeletion({})).toMatchObject([{ epoch: 4, serial: 3, host: "h2", extension: { off: "deleted" } }]);
});

test.each([
  ["the disk was local to the home", { shared: false }],
  ["the disk still exists", { disk: { status: { is: "present" }, shared: true, ids: ["disk"], mount: "/vm" } }],
  ["the share is not mounted", { disk: { status: { is: "missing" }, shared: false, ids: [], mount: "/" } }],
  ["policy promises the guest again", { wanted: "running" }],
  ["the voters name a newer record", { view: { requiredRecord: { epoch: 5, serial: 1, host: "h3" } } }],
])("it records nothing if %s", (_, changes) => {
  expect(recordDeletion(changes)).toEqual([]);
});
