import { mkdirSync } from "node:fs";
import { expect, test } from "vitest";
import { fakeHost } from "../../../../test/support/fake-disk-host.ts";
import { suiteDirectory } from "../../../../test/support/test-directory.ts";
import { ScsiFence } from "../../src/storage/scsi-fence.ts";

interface Situation {
  readonly state?: string;
  readonly view?: { readonly owned: boolean; readonly arrival?: object };
  readonly leaseRemainingMs?: number;
  readonly isReachable?: boolean;
  readonly unit?: string;
}

const sysfs = suiteDirectory();
const layer = `${sysfs}/host1/session1/block/sdzz`;
mkdirSync(layer, { recursive: true });

/** Calls `idleDevices` on a host whose guest `db` has a volume on the SCSI unit `sdzz`. */
function idleDevices({
  state,
  view = { owned: false },
  leaseRemainingMs = 1,
  isReachable = true,
  unit = "sdzz",
}: Situation) {
  const device = { id: "db", node: "/dev/dm-0", layers: [layer] };
  const dependencies = {
    policy: { promises: new Map([["db", { kind: "guest", name: "db", resources: {} }]]) },
    records: { get: () => ({ disks: [{ source: { type: "block", place: "/dev/vg/db", servers: [] } }] }) },
    domains: { isReachable, byName: new Map([["db", { state }]]) },
    ownership: { guest: () => view, standing: () => ({ leaseRemainingMs }) },
    storageHost: {},
  };
  const fence = new ScsiFence(dependencies as never, () => ({ ...fakeHost(), blockDevice: () => device }));
  return fence.idleDevices({ id: unit, paths: [] });
}

test.each<[Situation, RegExp]>([
  [{ state: "paused" }, /old copy of db/],
  [{ state: "running", view: { owned: true }, leaseRemainingMs: 0 }, /no lease/],
  [{ isReachable: false }, /hypervisor/],
])("refuses to register with a SCSI unit given %o", (situation, reason) => {
  expect(() => idleDevices(situation)).toThrow(reason);
});

test.each<[Situation, string[]]>([
  [{ state: "shutoff" }, ["/dev/dm-0"]],
  [{ state: "shutoff", view: { owned: true } }, ["/dev/dm-0"]],
  [{ state: "running", view: { owned: true } }, []],
  [{ state: "paused", view: { owned: false, arrival: {} } }, []],
  [{ state: "paused", unit: "another" }, []],
])("allows registration given %o, once the devices %o are drained", (situation, nodes) => {
  expect(idleDevices(situation)).toEqual(nodes);
});
