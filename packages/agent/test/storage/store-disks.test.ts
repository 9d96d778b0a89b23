import type { GuestPromise } from "@berth/model";
import type { FenceDevice } from "@berth/runtime/config/fencing";
import { runTool } from "@berth/storage";
import { expect, it } from "vitest";
import { fakeHost } from "../../../../test/support/fake-disk-host.ts";
import { guestPromise } from "../../../../test/support/guest-promise.ts";
import { type FencedHost, type StoreBasis, type StoredDisk, storedDisks } from "../../src/storage/store-disks.ts";
import { disk, record } from "./records/records.ts";

const xml = (type: string, source: string) =>
  `<domain><devices><disk type='${type}'><source ${source}/><target dev='vda'/></disk></devices></domain>`;
const onShare = xml("file", "file='/nas/db.img'");
const stating = (text: string) =>
  guestPromise("db1", { resources: { spec: { xml: text } } as GuestPromise["resources"] });
const recorded = record({ xml: onShare, disks: [disk("/nas/db.img", { shared: true })], policy: { stated: onShare } });

function host(type?: string, settings: Partial<FencedHost["settings"]> = {}, options = "rw"): FencedHost {
  const mounts = type === undefined ? [] : [`/ /nas rw - ${type} nas:/vms ${options}`];
  return { ...fakeHost(mounts), self: "h1", settings: { watchdog: "", diskFence: "none", ...settings } };
}

function first(on: FencedHost, change: Partial<StoreBasis> = {}, before: readonly StoredDisk[] = []) {
  const basis = { promise: stating(onShare), record: recorded, runsHere: false, isWaived: false, ...change };
  return storedDisks(basis, on, before)[0];
}

const probe = (stored: StoredDisk | undefined) =>
  stored?.store?.probe({ self: "h1", run: runTool, secret: async () => undefined }, 10_000);

it("maps a volume to its pool's store, and reports a pool that this host does not have", async () => {
  const volume = { promise: stating(xml("volume", "pool='tank' volume='db.img'")), record: undefined };
  const resolved = { ...host("nfs4"), resolveVolume: () => ({ type: "file", place: "/nas/db.img", servers: [] }) };
  expect(first(resolved, volume)?.store?.name).toBe("share nas:/vms");
  const missing = first({ ...host("nfs4"), resolveVolume: () => undefined }, volume);
  expect([missing?.store?.name, (await probe(missing))?.is]).toEqual(["pool tank", "lacks"]);
  expect(first(host("nfs4"), volume)?.store).toBeUndefined();
});

it("reports an unmounted share as missing on this host, unless the guest may start from other data", async () => {
  expect(await probe(first(host()))).toEqual({ is: "lacks", why: "no share is mounted there" });
  expect(first(host(), { isWaived: true })?.store).toBeUndefined();
});

it("keeps a running guest's store after the share is unmounted", () => {
  const before = first(host("nfs4")) ?? expect.fail();
  expect(first(host(), { runsHere: true }, [before])).toBe(before);
});

it("ignores a disk that the policy has removed, unless the guest is still running on it", () => {
  const promise = stating(xml("file", "file='/srv/db.img'"));
  expect(first(host("nfs4"), { promise })?.store).toBeUndefined();
  expect(first(host("nfs4"), { promise, runsHere: true })?.store?.name).toBe("share nas:/vms");
});

function fencing(cuts: FenceDevice["cuts"], fenced = "h1"): Partial<FencedHost["settings"]> {
  const device = { name: "one", cuts, hosts: { [fenced]: {} } } as FenceDevice;
  return { fencing: { action: "off", devices: [device], levels: [["one"]] } };
}

it.each<[string, FencedHost, string]>([
  ["NFSv4", host("nfs4"), "locked"],
  ["NFSv4 with local locks", host("nfs4", {}, "rw,local_lock=all"), "possible"],
  ["NFSv3", host("nfs"), "possible"],
  ["NFSv3 with a watchdog device", host("nfs", { watchdog: "/dev/watchdog" }), "possible"],
  ["NFSv3 with a fence for locks", host("nfs", fencing("nfs-locks")), "possible"],
  ["NFSv3 with a SAN fence", host("nfs", fencing("san")), "possible"],
  ["NFSv3 with a power fence for another host", host("nfs", fencing("power", "h2")), "possible"],
  ["NFSv3 with a power fence", host("nfs", fencing("power")), "fenced"],
  ["NFSv3 with disk_fence", host("nfs", { diskFence: "/usr/local/sbin/fence" }), "fenced"],
])("classifies late writes on %s", (_, on, expected) => {
  expect(first(on)?.lateWrites).toBe(expected);
});
