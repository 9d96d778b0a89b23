import { cpSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import { watchdogged } from "../../support/fleet/action-roms.ts";
import { Fleet } from "../../support/fleet/fleet.ts";
import type { FleetHost } from "../../support/fleet/fleet-host.ts";
import { fleetPolicy } from "../../support/fleet/fleet-policy.ts";
import { agentOf, berth } from "../../support/fleet/moving-fleet.ts";
import { agentGuestFiles, agentGuestXml } from "../../support/linux-guest/agent-guest.ts";

const mac = "52:54:00:00:40:01";
const nic = `<interface type='bridge'><mac address='${mac}'/><source bridge='br40'/><model type='virtio'/><rom enabled='no'/></interface>`;
const within = { timeout: 120_000, interval: 1_000 };

let fleet: Fleet;
let h1: FleetHost;

const onH1 = (line: string) => h1.libvirtd.run("sh", "-ec", line);
const outputOf = async (line: string) => JSON.stringify(await berth(fleet.host("h2"), line));
const addressesOf = async (guest: string) =>
  (await agentOf(fleet.host("h2")).list("guests")).items.find(({ name }) => name === guest)?.addresses;
const inLinux = (line: string) =>
  h1.libvirtd.virsh(
    "qemu-agent-command",
    "linux",
    JSON.stringify({ execute: "guest-exec", arguments: { path: "/bin/sh", arg: ["-c", line] } }),
  );

beforeAll(async () => {
  fleet = await Fleet.start({ guests: [{ name: "web" }, { name: "hangs" }], berth: false });
  h1 = fleet.host("h1");
  const rom = watchdogged.rom();
  cpSync(agentGuestFiles(), join(fleet.storage, "linux"), { recursive: true });
  const image = join(fleet.storage, "linux.raw");
  writeFileSync(image, Buffer.alloc(2 ** 20));
  const disks = `<disk type='file'><source file='${image}'/><target dev='vda'/></disk><disk type='file' device='cdrom'><target dev='hdc'/></disk>`;
  const guests = [
    { name: "web", devices: nic },
    { name: "hangs", devices: watchdogged.devices, edit: (xml: string) => xml.replace(/(?<='rom'>)[^<]*/, rom) },
    {
      name: "linux",
      meta: ["agent_timeout=10"],
      edit: () => agentGuestXml("linux", join(fleet.storage, "linux")).replace("<devices>", `$&${disks}`),
    },
  ].map((guest) => ({ ...guest, host: "h1" }));
  for (const host of fleet.hosts) host.writePolicy(fleetPolicy(guests, [], fleet.storage));
  await onH1(
    "ip link add br40 up type bridge; ip link add nic0 type veth peer name cable; ip link set nic0 master br40 up",
  );
  await onH1("ip link set cable up");
  await fleet.startBerth();
}, 300_000);
afterAll(() => fleet?.stop());

it("shows an address from the ARP table", { timeout: 300_000 }, async () => {
  await expect.poll(() => h1.libvirtd.virsh("domstate", "web"), within).toBe("running");
  await onH1(`ip neighbour replace 192.0.2.40 lladdr ${mac} dev br40 nud stale`);
  await expect.poll(() => addressesOf("web"), within).toEqual(["192.0.2.40"]);
  expect(await outputOf("get guests -o wide")).toMatch(/AGE +ADDRESSES\\n.*192\.0\.2\.40/);
  expect(await outputOf("describe guest/web")).toMatch(/Addresses: +192\.0\.2\.40/);
});

it("reports a loop of watchdog resets", { timeout: 300_000 }, async () => {
  await expect.poll(() => outputOf("status"), within).toContain("hangs on h1: it was reset by its watchdog");
  await expect.poll(() => outputOf("events guest/hangs"), within).toContain("GUEST_CRASHED");
});

it("reports the guest, bridge and NIC while the uplink is down", { timeout: 300_000 }, async () => {
  expect(await outputOf("status")).not.toContain("uplink");
  await onH1("ip link set cable down");
  await expect.poll(() => outputOf("status"), within).toContain("web on h1: bridge br40 has no uplink: nic0 is down");
  await onH1("ip link set cable up");
  await expect.poll(() => outputOf("status"), within).not.toContain("has no uplink");
});

it("shows the guest agent's address, and restarts the guest once agent and disk are silent", {
  timeout: 600_000,
}, async () => {
  await expect.poll(() => inLinux("ip address add 192.0.2.41/32 dev lo"), within).toContain("pid");
  await expect.poll(() => addressesOf("linux"), within).toEqual(["192.0.2.41"]);
  const run = await h1.libvirtd.virsh("domid", "linux");
  await inLinux(
    "sleep 1; kill -STOP $PPID; for n in $(seq 15); do sleep 2; echo write $n. | dd of=/dev/vda conv=fsync; done",
  );
  await expect.poll(() => outputOf("events guest/linux"), within).toContain("its guest agent stopped responding");
  await expect.poll(() => h1.libvirtd.virsh("domstate", "linux"), within).toBe("running");
  expect(await h1.libvirtd.virsh("domid", "linux")).not.toBe(run);
  expect((await onH1(`head -n 1 ${fleet.storage}/linux.raw`)).stdout).toContain("write 15.");
  await expect.poll(() => addressesOf("linux"), within).toEqual([]);
});
