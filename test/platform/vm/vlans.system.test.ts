/** The manual's two ways into a VLAN, judged by what a switch at the other end of the host's uplink learns. */
import { readFileSync } from "node:fs";
import { expect, onTestFinished, test, vi } from "vitest";
import type { DebianRelease } from "./image.ts";
import { Lab } from "./lab.ts";

const patience = { timeout: 900_000, interval: 5_000 };
vi.setConfig({ testTimeout: 3_600_000 });

const manual = readFileSync(new URL("../../../docs/networks.md", import.meta.url), "utf8");
const section = manual.split("\n## ").find((text) => text.startsWith("Put a guest into a VLAN")) ?? "";
const [bridgeForEach = "", filtering = ""] = section.match(/(?:^ {4}\S.*\n)+/gm) ?? [];
const mac = "52:54:00:0f:00:20";

/** The host has the guest web2 without a VLAN, and the uplink eno1. */
async function hostOf(release: DebianRelease) {
  const lab = new Lab({ guests: [] });
  onTestFinished(() => lab.close());
  const host = await lab.machine("h1", { memoryMib: 2048 }, release);
  const sh = (script: string) => host.must(`set -e; export HOME=/root; ${script}`);
  // The lab's networkd would take the uplink out of its bridge.
  await sh(
    `printf '[Match]\\nName=eno1*\\n[Link]\\nUnmanaged=yes\\n' > /etc/systemd/network/05-uplink.network; networkctl reload`,
  );
  // KVM does not work on an emulated CPU.
  await sh(`udevadm settle; modprobe -r kvm_amd || true; dpkg -i /var/tmp/berth.deb; berth fleet init --profile wan
    ip link add name eno1 up type veth peer name port; ip link add name switch up type bridge vlan_filtering 1
    ip link set port up master switch; bridge vlan add dev port vid 20; ip link add name spare up type bridge`);
  await vi.waitFor(() => sh("berth get hosts | grep -E '^h1 .* up +held'"), patience);
  await sh("berth new web2 --pxe --memory 64M --cpus 1 --disk 1M --bridge spare --push");
  await vi.waitFor(() => sh("berth get guests web2 | grep -E ' h1 +running'"), patience);
  const learned = () =>
    sh(`virsh qemu-monitor-command --hmp web2 announce_self; bridge fdb show br switch | grep ${mac}`);
  const follow = async (block: string) => {
    await sh(block.replace(/berth attach .*/, `$& --mac ${mac}`));
    expect((await vi.waitFor(learned, { ...patience, timeout: 120_000 })).trim()).toBe(
      `${mac} dev port vlan 20 master switch`,
    );
  };
  return { host, follow };
}

test("Debian 12 refuses a VLAN on a Linux bridge, and the way that it names gives tagged frames", async () => {
  const { host, follow } = await hostOf("bookworm");
  const { status, out } = await host.run("berth attach web2 --bridge spare --vlan 20");
  expect([status, out]).toEqual([64, expect.stringContaining("create a bridge on each host's interface for VLAN 20")]);
  await follow(bridgeForEach);
});

test("Debian 13 tags a guest's frames, and refuses a bridge that would ignore the tag", async () => {
  const { host, follow } = await hostOf("trixie");
  const { status, out } = await host.run("berth attach web2 --bridge spare --vlan 20");
  expect([status, out]).toEqual([64, expect.stringContaining("Turn on `vlan_filtering`")]);
  await follow(filtering);
});
