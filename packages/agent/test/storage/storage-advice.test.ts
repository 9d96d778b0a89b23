import type { GuestPromise } from "@berth/model";
import { runTool, type StorageHost } from "@berth/storage";
import { expect, test } from "vitest";
import { fakeHost } from "../../../../test/support/fake-disk-host.ts";
import { storageAdvice } from "../../src/doctor/storage-advice.ts";

function onCeph(name: string, hostHolds = true, more = ""): GuestPromise {
  const disk = `<disk type='network'><source protocol='rbd' name='vms/${name}'/>${more}</disk>`;
  const spec = { xml: `<domain><devices>${disk}</devices></domain>` };
  return { name, hostHolds, resources: { spec } } as GuestPromise;
}

test("doctor names a missing tool for the disks that guests may write on this host", async () => {
  const host: StorageHost = {
    self: "h1",
    run: (command, options) => runTool(command, { ...options, env: { PATH: "/nonexistent" } }),
    secret: async () => undefined,
  };
  const guests = [onCeph("db"), onCeph("elsewhere", false), onCeph("reader", true, "<readonly/>")];
  expect(await storageAdvice(guests, fakeHost(), host)).toMatchObject([
    {
      health: "warning",
      text: expect.stringMatching(/^db: .*vms\/db, .*: rbd cannot be run .*install the package ceph-common$/),
    },
  ]);
});

test.each([
  ["report", true, 1],
  ["stop", true, 0],
  ["report", false, 0],
])("error_policy %s with reservations %s gives %i warnings", async (policy, scsiReservations, count) => {
  const disks = fakeHost([], ["/sys/devices/platform/host2/session1/target2:0:0/2:0:0:1/block/sdx"]);
  const host: StorageHost = {
    self: "h1",
    run: (command, options) => runTool(command, { ...options, env: { PATH: "/nonexistent" } }),
    secret: async () => undefined,
  };
  const recordedXml = () =>
    `<domain><devices><disk type='block'><driver error_policy='${policy}'/><source dev='/dev/sdx'/></disk></devices></domain>`;
  const guest = { name: "db", hostHolds: true, resources: {} } as GuestPromise;
  const results = await storageAdvice([guest], disks, host, { scsiReservations, recordedXml });
  expect(results.filter(({ text }) => text.includes("error_policy='stop'"))).toHaveLength(count);
});
