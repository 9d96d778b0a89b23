import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { Fleet } from "../support/fleet/fleet.ts";
import { type FleetHost, launcher } from "../support/fleet/fleet-host.ts";
import { stopTableCheckout } from "../support/released-checkout.ts";

test("a running guest gains the wider record at an upgrade, and hosts of the earlier release keep and use it", {
  timeout: 300_000,
}, async () => {
  await using fleet = await Fleet.start({
    profile: "lan",
    guests: [{ name: "db", disk: "locked" }],
    checkout: stopTableCheckout,
  });
  const upgrade = async (host: FleetHost) => {
    host.wrapperOf = () => ["sh", "-c", `exec ${launcher} "$1"`];
    await host.restart("agent");
    await fleet.calm(["db"]);
  };
  const owner = await fleet.knownOwnerOf("db");
  const others = fleet.hosts.filter((host) => host !== owner);
  await owner.libvirtd.virsh("snapshot-create-as", "db", "before", "--disk-only");
  const run = await owner.libvirtd.virsh("domid", "db");

  await upgrade(owner);
  expect(await owner.libvirtd.virsh("domid", "db")).toBe(run);
  for (const { stateDir } of others)
    await expect
      .poll(() => readFileSync(`${stateDir}/definitions/db.definition`, "utf8"))
      .toMatch(/berth-state 1 .*bases/);

  const [upgraded, earlier] = others as [FleetHost, FleetHost];
  await upgrade(upgraded);
  await owner.libvirtd.run(launcher, "release", "db", "--to", upgraded.name, "--yes", "--wait");
  expect(await upgraded.libvirtd.virsh("snapshot-list", "db", "--name")).toBe("before");
  await upgraded.libvirtd.run(launcher, "release", "db", "--to", earlier.name, "--yes", "--wait");
  expect(await earlier.libvirtd.virsh("domblklist", "db")).toContain("db.before");
});
