/** Imports running guests and fails them over, with the Debian package. db1 is a real Linux guest that writes continuously to ext4. */
import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, expect, it, vi } from "vitest";
import { overlapsOf } from "../../support/fleet/run-record.ts";
import { consoleLogOf, linuxGuestImage, virtInstallCommand } from "../../support/linux-guest/guest.ts";
import { inspectDisk, lostRecords, parseConsole } from "../../support/linux-guest/records.ts";
import { MachineRoom } from "../../support/transcript/machine-room.ts";
import { formShop, openShop, pushShopPolicy } from "../shop.ts";
import { executionSpans, lostDiskAccess, recordDiskAccess, recordQemuEvents } from "./observers.ts";

vi.setConfig({ testTimeout: 600_000 });

const hosts = ["h1", "h2"] as const;
const disk = "/srv/guests/db1.qcow2";
const qemuUser = "libvirt-qemu";
/** Long enough for an emulated boot on a busy machine. */
const waitOptions = { timeout: 240_000, interval: 500 };

const machines = new MachineRoom();
let skipReason: string | undefined;

const on = (host: string, command: string) => machines.host(host).must(command);
const consoleOn = (host: string) => parseConsole(on(host, `cat ${consoleLogOf("db1")}`));
const qemuUserOn = (host: string) => on(host, "ps -o user:32= -p $(cat /run/libvirt/qemu/db1.pid)").trim();
const withoutRepeats = <T>(all: readonly T[]) => all.filter((one, index) => one !== all[index - 1]);
const diskOutside = () => join(machines.host("h1").share, "guests/db1.qcow2");

/** Waits until db1 has synced ten more records on this host, and returns the id of the boot that wrote the last one. */
async function writesOn(host: string): Promise<string | undefined> {
  const wanted = consoleOn(host).synced.length + 10;
  await expect.poll(() => consoleOn(host).synced.length, waitOptions).toBeGreaterThanOrEqual(wanted);
  return consoleOn(host).synced.at(-1)?.boot;
}

beforeAll(async () => {
  await openShop(machines);
  for (const host of hosts) {
    // The shared directory stands in for NFS, where libvirt cannot count a disk's users in extended attributes.
    on(host, "echo 'remember_owner = 0' >> /etc/libvirt/qemu.conf && systemctl restart libvirtd");
    // Recreate the default network as Debian installs it: inactive, with a host-specific UUID and MAC address.
    on(
      host,
      "virsh net-destroy default; virsh net-undefine default; virsh net-define /usr/share/libvirt/networks/default.xml",
    );
  }
  on("h1", "virsh net-start default && virsh net-autostart default");
  machines.startGuest("h1", "web1");
  copyFileSync(linuxGuestImage(), diskOutside());
  // Mode 0600 is what virt-install gives a disk that it creates.
  on("h1", `chmod 600 ${disk} && ${virtInstallCommand({ name: "db1", disk, network: "default" })}`);
  recordDiskAccess(machines.host("nas"), qemuUser, disk);
}, 600_000);

beforeEach(({ skip }) => {
  if (skipReason !== undefined) skip(skipReason);
});

/** Declares a test that later tests depend on. If it fails, they are skipped. */
function step(title: string, run: () => Promise<void>): void {
  it(title, async ({ onTestFailed }) => {
    onTestFailed(() => {
      skipReason = `"${title}" failed`;
      for (const host of hosts) console.log(machines.host(host).run("journalctl -u 'berth-*' -n 40").output);
    });
    await run();
  });
}

afterAll(() => machines.close());

const boots: { first?: string | undefined; second?: string | undefined } = {};
let accessLost: string | undefined;

step("imports the running guest into the fleet without restarting it", async () => {
  boots.first = await writesOn("h1");
  expect(qemuUserOn("h1")).toBe(qemuUser);
  await formShop(machines);
  // Recording cannot start earlier, because installing the package restarts libvirtd. Nothing is missed, since h2 does
  // not know the guest until the push.
  for (const host of hosts) recordQemuEvents(machines.host(host));
  await pushShopPolicy(machines);
  expect(await writesOn("h1")).toBe(boots.first);
});

step("starts the network `default` on the second host, and reports it as active", async () => {
  await expect.poll(() => on("h2", "berth get promises"), waitOptions).toMatch(/^default .*\bactive\b/m);
  expect(on("h2", "berth get promises")).not.toContain("failed");
  expect(on("h2", "virsh net-list --name")).toContain("default");
  expect(on("h2", "virsh net-uuid default")).not.toBe(on("h1", "virsh net-uuid default"));
});

step("fails over when the cable is pulled: the guest boots on h2, writes, and gets an address", async () => {
  on("h1", "ip link set eth0 down");
  await expect.poll(() => on("h2", "berth get guests db1"), waitOptions).toMatch(/^db1 +h2 +running/m);
  expect(qemuUserOn("h2")).toBe(qemuUser);
  boots.second = await writesOn("h2");
  expect(boots.second).not.toBe(boots.first);
  await expect.poll(() => consoleOn("h2").addresses[0], waitOptions).toMatch(/^192\.168\.122\./);
});

step("keeps running on h2 when h1 returns", async () => {
  on("h1", "ip link set eth0 up");
  await expect.poll(() => on("h1", "virsh list --name").trim(), waitOptions).toBe("");
  expect(await writesOn("h2")).toBe(boots.second);
});

step("live-migrates back to h1", async () => {
  await vi.waitFor(() => expect(on("h1", "berth move db1 --to h1 --dry-run")).toMatch(/\blive\b/), waitOptions);
  expect(on("h1", "berth move db1 --to h1")).toContain("live to h1");
  await expect.poll(() => on("h2", "virsh domstate db1"), waitOptions).toContain("shut off");
  expect(await writesOn("h1")).toBe(boots.second);
});

step("shuts down cleanly under a hold", async () => {
  expect(qemuUserOn("h1")).toBe(qemuUser);
  accessLost = lostDiskAccess(machines.host("nas"));
  on("h1", "berth hold guest/db1 --for 1h && virsh shutdown db1");
  await expect.poll(() => on("h1", "virsh domstate db1 --reason"), waitOptions).toContain("shut off (shutdown)");
});

it("kept the disk writable for the running QEMU", () => {
  expect(accessLost).toBe("");
  expect(hosts.flatMap((host) => consoleOn(host).failures)).toEqual([]);
});

it("has every synced write on a clean file system", () => {
  const { faults, records } = inspectDisk(diskOutside());
  const synced = hosts.flatMap((host) => consoleOn(host).synced);
  expect(faults).toEqual([]);
  expect(lostRecords(synced, records)).toEqual([]);
  expect(records.map(({ number }) => number)).toEqual(records.map((_, index) => index + 1));
  expect(withoutRepeats(records.map(({ boot }) => boot))).toEqual([boots.first, boots.second]);
});

it("never ran the guest on two hosts at once", () => {
  const spans = hosts
    .flatMap((host) => executionSpans(machines.host(host), host, "db1"))
    .sort((a, b) => a.fromMs - b.fromMs);
  expect(overlapsOf(spans)).toEqual([]);
  expect(withoutRepeats(spans.map(({ host }) => host))).toEqual(["h1", "h2", "h1"]);
});
