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
