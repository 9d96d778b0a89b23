import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, test } from "vitest";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { Uplinks } from "../../src/core/host-facts/uplinks.ts";

/** Builds a fake sysfs. Each device's value is its operstate, followed by further entries of its directory. */
function sysfs(devices: Record<string, string>) {
  const root = testDirectory();
  for (const [device, spec] of Object.entries(devices)) {
    const [state = "", ...entries] = spec.split(" ");
    for (const entry of ["ifindex", ...entries, ...(state === "unreadable" ? [] : ["operstate"])]) {
      mkdirSync(dirname(join(root, device, entry)), { recursive: true });
      writeFileSync(join(root, device, entry), entry === "operstate" ? `${state}\n` : "1\n");
    }
  }
  return { root, uplinks: new Uplinks(root) };
}

const bond = { top: "up brif/bond0", bond0: "up lower_eth0 lower_eth1", eth0: "down" };

test.each<[string, Record<string, string>, string | undefined]>([
  [
    "a dead NIC beside guests' ports",
    { top: "up brif/eth0 brif/vnet0 brif/tap3", eth0: "down", vnet0: "up", tap3: "unknown tun_flags" },
    "bridge top has no uplink: eth0 is down",
  ],
  ["one of two uplinks down", { top: "up brif/eth0 brif/eth1", eth0: "down", eth1: "up" }, undefined],
  ["a bond with one NIC down", { ...bond, eth1: "up" }, undefined],
  [
    "a bond with all NICs down",
    { ...bond, eth1: "down" },
    "bridge top has no uplink: eth0 is down (under bond0), eth1 is down (under bond0)",
  ],
  [
    "the NIC under a VLAN",
    { top: "up brif/eth0.7", "eth0.7": "lowerlayerdown lower_eth0", eth0: "down" },
    "bridge top has no uplink: eth0 is down (under eth0.7)",
  ],
  ["the device of a macvtap", { top: "down" }, "device top has no uplink: top is down"],
  ["an isolated bridge", { top: "down brif/virbr0-nic", "virbr0-nic": "down tun_flags" }, undefined],
  ["a NIC that cannot be read", { top: "up brif/eth0", eth0: "unreadable" }, undefined],
  ["a NIC that reports no state", { top: "up brif/eth0", eth0: "unknown" }, undefined],
  ["a device that is not listed", {}, undefined],
])("Uplinks.problem handles %s", (_title, devices, problem) => {
  expect(sysfs(devices).uplinks.problem("top")).toBe(problem);
});

test("a bridge that loses its only NIC has no uplink", () => {
  const { root, uplinks } = sysfs({ top: "up brif/eth0", eth0: "up" });
  expect(uplinks.problem("top")).toBeUndefined();
  rmSync(join(root, "top/brif/eth0"));
  expect(uplinks.problem("top")).toBe("bridge top has no uplink: eth0 was removed from top");
});
