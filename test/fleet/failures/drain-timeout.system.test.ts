import { expect, it } from "vitest";
import { Fleet } from "../../support/fleet/fleet.ts";
import { launcher } from "../../support/fleet/fleet-host.ts";
import { fleetConfig } from "../../support/fleet/fleet-policy.ts";

it("BERTH_DRAIN_TIMEOUT ends a host's shutdown although a guest ignores its power button", async () => {
  const config = fleetConfig([]).replace("shutdown_timeout: 1", "shutdown_timeout: 600");
  await using fleet = await Fleet.start({
    hosts: 1,
    profile: "lan",
    guests: [{ name: "web" }],
    prepare: ([host]) => host?.writeConfig(config),
  });
  const { libvirtd } = await fleet.ownerOf("web");
  const shutdown = libvirtd.run("env", "BERTH_DRAIN_TIMEOUT=1s", launcher, "host-shutdown", "--yes");
  await expect(shutdown).rejects.toThrow(/not done within 1 ?s/);
});
