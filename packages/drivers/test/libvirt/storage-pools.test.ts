import { AgentError } from "@berth/runtime/agent-error";
import { afterEach, expect, test, vi } from "vitest";
import { poolLayout } from "../../src/libvirt/storage-pools.ts";
import { type PoolLayout, PoolVolumes } from "../../src/pool-volumes.ts";

afterEach(() => vi.useRealTimers());

const target = "<target><path>/srv/tank</path></target>";
const iqn = "<host name='san'/><device path='iqn.2020-01.example:t'/>";
const lun = "/dev/disk/by-path/ip-san-lun-1";

test.each([
  ["dir", target, "a.img", { type: "file", place: "/srv/tank/a.img" }],
  ["netfs", `<source><host name='nas'/></source>${target}`, "a.img", { type: "file", place: "/srv/tank/a.img" }],
  ["logical", "<source><name>vg0</name></source>", "a", { type: "block", place: "/dev/vg0/a" }],
  ["iscsi", `<source>${iqn}</source>`, "unit:0:0:1", { type: "block", place: lun }],
  ["iscsi-direct", `<source>${iqn}</source>`, "unit:0:0:1", { protocol: "iscsi", place: "iqn.2020-01.example:t/1" }],
  ["rbd", "<source><name>vms</name><host name='mon'/></source>", "a", { protocol: "rbd", place: "vms/a" }],
  ["iscsi", `<source>${iqn}</source>`, "unit:0:0:9", undefined],
  ["future", target, "a", undefined],
])("a pool of type %s with %s resolves %s", async (type, body, volume, source) => {
  const layout = await poolLayout(`<pool type='${type}'>${body}</pool>`, async () => [["unit:0:0:1", lun]]);
  const pools = new PoolVolumes(async () => new Map(layout && [["tank", layout]]));
  await pools.refresh();
  expect(pools.resolver?.(`tank/${volume}`)).toEqual(source && expect.objectContaining(source));
  expect(pools.resolver?.(`other/${volume}`)).toBeUndefined();
});

const tank = new Map<string, PoolLayout>([["tank", { parent: { type: "file", place: "/srv", servers: [] } }]]);

test("the cache reports changes, and survives an unreachable hypervisor", async () => {
  const read = vi.fn(async () => tank);
  const pools = new PoolVolumes(read);
  expect([await pools.refresh(), await pools.refresh()]).toEqual([true, false]);
  read.mockRejectedValueOnce(new AgentError("HYPERVISOR_UNREACHABLE", "down"));
  expect([await pools.refresh(), pools.resolver?.("tank/a")?.place]).toEqual([false, "/srv/a"]);
  read.mockResolvedValueOnce(new Map());
  expect([await pools.refresh(), pools.resolver?.("tank/a")]).toEqual([true, undefined]);
});

test("a hung request delays only the first caller and is not repeated, and its late response is used", async () => {
  vi.useFakeTimers();
  const response = Promise.withResolvers<typeof tank>();
  const read = vi.fn(() => response.promise);
  const pools = new PoolVolumes(read);
  const first = pools.refresh();
  await vi.advanceTimersByTimeAsync(2_000);
  expect([await first, await pools.refresh(), read.mock.calls.length]).toEqual([false, false, 1]);
  response.resolve(tank);
  await vi.advanceTimersByTimeAsync(0);
  expect(await pools.refresh()).toBe(true);
});
