import type { GuestPromise } from "@berth/model";
import { statedText } from "@berth/planner";
import { inheritedDisk } from "@berth/records/former-disks";
import type { StateRecord } from "@berth/records/state-record";
import { disksOf } from "@berth/records/written-disks";
import { expect, test } from "vitest";
import { promisedDisks } from "../../src/storage/records/promised-disks.ts";

const uuid = "6ba7b810-9dad-41d1-80b4-00c04fd430c8";
const moved = "/fast/berth-db-vda-0123abcd-moved.qcow2";
const disk = (path: string, target = "vda") =>
  `<disk type='file' device='disk'><source file='${path}'/><target dev='${target}'/></disk>`;
const domain = (devices: string) => `<domain type='kvm'><name>db</name><devices>${devices}</devices></domain>`;
const promise = (change: object) =>
  ({ kind: "guest", type: "kvm", name: "db", resources: {}, action: { policy: "fix" }, ...change }) as GuestPromise;
const tagged = (path: string) => promise({ devices: [disk(path)] });
const specified = (path: string) => promise({ resources: { spec: { xml: domain(disk(path)) } } });
const built = promise({ resources: { diskMb: 4 } });

test.each([
  ["a rollback", tagged("/old"), disk("/old"), tagged("/old"), undefined],
  ["a rollback after a block copy", built, disk("/copy"), built, undefined],
  ["a rollback without the applied policy", undefined, disk("/other/db.qcow2"), built, undefined],
  ["a promise of placement only", tagged("/old"), disk("/old"), promise({}), undefined],
  ["another tagged disk", tagged("/old"), disk("/old"), tagged("/new"), undefined],
  ["another disk in env_spec", specified("/old"), disk("/old"), specified("/new"), undefined],
  ["another disk without the applied policy", undefined, disk("/old"), tagged("/new"), "/old"],
  ["another disk after a move to a pool", tagged(moved), disk(moved), tagged("/new"), moved],
  ["another disk beside one from virsh", tagged("/old"), disk("/old") + disk("/data", "vdb"), tagged("/new"), "/data"],
  ["env_disk after env_spec", specified("/old"), disk("/old"), built, "/old"],
  ["env_disk after a pool's volume", tagged("/old"), disk("/old"), built, "/old"],
])("finds whether a promise would take a removed guest's disk: %s", (_, before, devices, now, expected) => {
  const xml = domain(devices);
  const record: StateRecord = {
    ...{ guest: "db", uuid, epoch: 1, serial: 1, host: "h1", xml, firmware: [], extension: { off: "removed" } },
    ...(before && { policy: { stated: statedText(before) } }),
    disks: disksOf(xml).map((each) => ({ ...each, shared: true, ids: ["a"] })),
  };
  const ports = { promisedUuid: () => undefined, promisedDisks: () => promisedDisks(now, record) };
  expect(inheritedDisk(ports, record)).toBe(expected);
  expect(inheritedDisk(ports, { ...record, extension: { off: "stopped" } })).toBeUndefined();
  expect(inheritedDisk({ ...ports, promisedUuid: () => uuid }, record)).toBeUndefined();
});
