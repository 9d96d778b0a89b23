import type { GuestPromise } from "@berth/model";
import { statedText } from "@berth/planner";
import { meaningOf } from "@berth/records/identity/promise-meaning";
import { RecordStore } from "@berth/records/record-store";
import type { StoredRecord } from "@berth/records/state-record";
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
  ["a rollback", tagged("/old"), disk("/old"), tagged("/old"), "known"],
  ["a rollback after a block copy", built, disk("/copy"), built, "known"],
  ["a rollback without the applied policy", undefined, disk("/other/db.qcow2"), built, "known"],
  ["a promise of placement only", tagged("/old"), disk("/old"), promise({}), "known"],
  ["another tagged disk", tagged("/old"), disk("/old"), tagged("/new"), "new"],
  ["another disk in env_spec", specified("/old"), disk("/old"), specified("/new"), "new"],
  ["another disk without the applied policy", undefined, disk("/old"), tagged("/new"), "new"],
  ["another disk after a move to a pool", tagged(moved), disk(moved), tagged("/new"), "new"],
  ["another disk beside one from virsh", tagged("/old"), disk("/old") + disk("/data", "vdb"), tagged("/new"), "new"],
  ["env_disk after env_spec", specified("/old"), disk("/old"), built, "new"],
  ["env_disk after a pool's volume", tagged("/old"), disk("/old"), built, "new"],
  ["a built disk with another file name", undefined, disk("/vm/db.qcow2"), { ...built, diskFile: "b.qcow2" }, "new"],
])("finds whether a promise means the removed guest of its name: %s", (_, before, devices, now, expected) => {
  const xml = domain(devices);
  const record: StoredRecord = {
    ...{ guest: "db", uuid, epoch: 1, serial: 1, host: "h1", xml, firmware: [], applied: true },
    ...(before && { policy: { stated: statedText(before) } }),
    disks: disksOf(xml).map((each) => ({ ...each, shared: true, ids: ["a"] })),
  };
  const meaning = (off: "removed" | "stopped", stated?: string) => {
    const records = new RecordStore({} as never, [{ ...record, extension: { off } }]);
    const ports = {
      ...{ promisedId: () => undefined, definedUuid: () => undefined, guestsWithUuid: () => [] },
      wantedState: () => "running" as const,
      promisedUuid: () => stated,
      promisedDisks: () => promisedDisks(now, record),
    };
    return meaningOf({ ...ports, self: "h1", records }, "db").is;
  };
  expect([meaning("removed"), meaning("stopped"), meaning("removed", uuid)]).toEqual([expected, "known", "known"]);
});
