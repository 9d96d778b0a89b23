import { expect, it, vi } from "vitest";
import { Fleet } from "../../support/fleet/fleet.ts";
import { fleetConfig } from "../../support/fleet/fleet-policy.ts";
import { diskXml, shellOf } from "../disks/site.ts";

it("by default, a stop powers an idle guest off after a minute, and waits for one that still writes", async () => {
  const config = fleetConfig([]).replace("shutdown_timeout: 1\n", "");
  const guests = ["idle", "busy"].map((name) => ({ name, devices: diskXml(`${name}.raw`) }));
  await using fleet = await Fleet.start({ hosts: 1, profile: "standard", guests, nas: {}, berth: false });
  const { sh, run, runs, contentsOf } = shellOf(() => fleet.host("h1"));
  // QEMU counts only asynchronous requests as the guest's.
  const write = (guest: string, byte: number) =>
    sh(
      `virsh qemu-monitor-command ${guest} --hmp 'qemu-io -d /machine/peripheral/virtio-disk0/virtio-backend "aio_write -P ${byte} 0 1M"'`,
    );
  await sh("truncate -s 4M idle.raw busy.raw");
  fleet.host("h1").writeConfig(config);
  await fleet.startBerth();
  for (const { name } of guests) await runs(name);
  for (const { name } of guests) await run(`stop ${name} --yes --no-wait`);
  const running = () => sh("virsh list --name | xargs");
  await vi.waitFor(
    async () => {
      await write("busy", 1);
      expect(await running()).toBe("busy");
    },
    { timeout: 100_000, interval: 2_000 },
  );
  await vi.waitFor(
    async () => {
      await write("busy", 2);
      expect(await run("explain guest/busy")).toContain("not powered off while it still writes");
    },
    { timeout: 15_000, interval: 2_000 },
  );
  await vi.waitFor(async () => expect(await running()).toBe(""), { timeout: 70_000, interval: 1_000 });
  expect(await contentsOf("busy.raw")).toBe("02 00");
}, 240_000);
