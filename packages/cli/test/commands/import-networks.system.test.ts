/** The second host's network of the same name has its own UUID, MAC address and bridge. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, expect, it } from "vitest";
import { type PrivateLibvirtd, startLibvirtd } from "../../../../test/support/libvirtd.ts";
import { suiteDirectory } from "../../../../test/support/test-directory.ts";
import { tinyGuestXml } from "../../../../test/support/tiny-guest.ts";
import { run } from "../support/terminal-double.ts";

const directory = suiteDirectory();
const office = "<network><name>office</name><ip address='10.82.0.1' netmask='255.255.255.0'/></network>";
let first: PrivateLibvirtd;
let second: PrivateLibvirtd;

async function define(host: PrivateLibvirtd, command: "define" | "net-define", xml: string): Promise<void> {
  writeFileSync(host.outsidePath("/run/definition.xml"), xml);
  await host.virsh(command, "/run/definition.xml");
}

function berth(host: PrivateLibvirtd, ...args: string[]) {
  const stateDir = join(directory, host === first ? "first" : "second");
  return run([...args, "--uri", `kvm=${host.qemuUri()}`, "--state-dir", stateDir]);
}

async function converge(policy: string): Promise<string | undefined> {
  const file = join(directory, "site.cf");
  writeFileSync(file, policy);
  const { items } = JSON.parse((await berth(second, "converge", file, "-o", "json")).stdout);
  return items.find(({ name }: { name: string }) => name === "office")?.outcome;
}

const imported = async (hostClass: string) => (await berth(first, "import", "web", "--host", hostClass)).stdout;

beforeAll(async () => {
  [first, second] = await Promise.all([startLibvirtd(), startLibvirtd()]);
  await define(first, "net-define", office);
  await first.virsh("net-start", "office");
  const devices = "<interface type='network'><source network='office'/><model type='virtio'/></interface>";
  await define(first, "define", tinyGuestXml({ name: "web", devices }));
  // This network occupies the bridge name that `office` has on the first host.
  await define(second, "net-define", "<network><name>lab</name></network>");
}, 180_000);

beforeEach(async () => {
  await first.virsh("net-autostart", "office");
  if ((await second.virsh("net-list", "--name")).includes("office")) await second.virsh("net-destroy", "office");
  if ((await second.virsh("net-list", "--all")).includes("office")) await second.virsh("net-undefine", "office");
});

afterAll(() => Promise.all([first?.stop(), second?.stop()]));

it("creates the network on a host that lacks it", async () => {
  expect(await converge(await imported("any"))).toBe("repaired");
  expect(await second.virsh("net-list", "--name")).toContain("office");
});

it.each([
  ["this release", () => imported("any")],
  [
    "an earlier release, which copied the first host's definition verbatim",
    async () => {
      const verbatim = await first.virsh("net-dumpxml", "--inactive", "office");
      return (await imported("any")).replace(/<network>.*<\/network>/s, verbatim.trim());
    },
  ],
])("starts a host's existing network unchanged, with policy imported by %s", async (_, policyOf) => {
  await define(second, "net-define", office);
  const before = await second.virsh("net-dumpxml", "--inactive", "office");
  const policy = await policyOf();
  expect([await converge(policy), await converge(policy)]).toEqual(["repaired", "kept"]);
  expect(await second.virsh("net-list", "--name", "--autostart")).toContain("office");
  expect(await second.virsh("net-dumpxml", "--inactive", "office")).toBe(before);
  expect(await converge(await imported("any"))).toBe("kept");
});

it("does not touch the network on a host that may not run the guests", async () => {
  await define(second, "net-define", office);
  await second.virsh("net-start", "office");
  await second.virsh("net-autostart", "office");
  expect(await converge(await imported("rack_a"))).toBeUndefined();
  expect(await second.virsh("net-list", "--name", "--autostart")).toContain("office");
});

it("reports that a network without autostart is skipped, and how to include it", async () => {
  await first.virsh("net-autostart", "--disable", "office");
  const { stdout, stderr } = await berth(first, "import", "web", "--host", "any");
  expect(stdout).not.toContain("kvm_net");
  expect(stderr).toMatch(/Network office was skipped.*`virsh net-autostart office`/s);
});
