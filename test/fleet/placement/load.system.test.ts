import { readFileSync, writeFileSync } from "node:fs";
import { expect, it, onTestFinished, vi } from "vitest";
import { textRequest } from "../../../packages/agent/src/api/socket-request.ts";
import { openLibvirtHypervisor } from "../../../packages/drivers/src/libvirt/libvirt-hypervisor.ts";
import { Fleet } from "../../support/fleet/fleet.ts";
import { nasPath } from "../../support/fleet/fleet-host.ts";
import { agentOf, berth, route } from "../../support/fleet/moving-fleet.ts";
import { withBallast } from "../../support/fleet/moving-guests.ts";
import { OwnCpus } from "../../support/fleet/own-cpus.ts";
import { romFile, tickingGuestXml } from "../../support/fleet/ticking-guest.ts";
import { tinyGuestType } from "../../support/tiny-guest.ts";

const waitOptions = { timeout: 60_000, interval: 500 };
const nic = "<interface type='ethernet'><model type='ne2k_pci'/><rom enabled='no'/></interface>";

/** Replaces the `hlt` of a ticking guest's idle loop with a `nop`. */
function spinning(xml: string): string {
  const path = /type='rom'>([^<]+)/.exec(xml)?.[1] ?? "";
  const rom = readFileSync(path);
  rom[rom.indexOf(Buffer.from([0xfb, 0xf4, 0xeb, 0xfd])) + 1] = 0x90;
  return withBallast(xml.replace(path, romFile(`spinning-${tinyGuestType()}`, rom)), 1);
}

it("berth top finds a busy guest, and berth balance moves it off its host", { timeout: 240_000 }, async () => {
  vi.stubEnv("BERTH_TEST_MINUTE_MS", "1000");
  await using fleet = await Fleet.start({
    profile: "lan",
    berth: false,
    guests: [
      { name: "busy", host: "web", edit: spinning },
      { name: "writer", host: "h1", disk: "locked", devices: nic },
      { name: "idle", host: "h2" },
    ],
  });
  const [h1, h2] = [fleet.host("h1"), fleet.host("h2")];
  using _small = new OwnCpus(h1, 1, fleet.folder);
  using _large = new OwnCpus(h2, 8, fleet.folder);
  h1.setClass("web", true);
  await fleet.startBerth();
  await fleet.calm(fleet.guests);
  h2.setClass("web", true);
  await agentOf(h2).reload();
  await route(fleet, "busy");

  const dryRun = () => berth(h2, "balance --dry-run");
  await expect.poll(dryRun, waitOptions).toMatchObject({
    stdout: expect.stringMatching(/^busy +h1 +h2 +live/m),
    stderr: expect.stringContaining("the CPUs of h1 have been over 80 % busy for 15 minutes"),
  });
  const { items, hosts } = await agentOf(h2).load(15);
  expect(hosts.map(({ name, cpus, guests }) => [name, cpus, guests])).toEqual([
    ["h1", 1, 2],
    ["h2", 8, 1],
    ["h3", expect.any(Number), 0],
  ]);
  expect(items[0]).toMatchObject({ name: "busy", host: "h1", iops: 0 });
  const writer = items.find(({ name }) => name === "writer");
  expect(writer?.iops).toBeGreaterThan(1);
  expect((writer?.disk_bytes_per_second ?? 0) / (writer?.iops ?? 0)).toBeCloseTo(512, -2);
  expect(writer?.memory_used_bytes).toBeGreaterThan(2 ** 20);
  expect((await berth(h1, "top --since 15m")).stdout).toMatch(
    /^h1 +(9\d|100)% +100% .*^busy +h1 +\d+% +\d+% +[\d.]+MiB/ms,
  );
  const metrics = await textRequest({ socketPath: h1.socketPath }, "/metrics");
  expect(metrics).toMatch(/^berth_guest_network_bytes_total\{domain="writer",.*"receive"\} [1-9]/m);

  expect(await berth(h2, "balance --yes")).toMatchObject({ code: 0 });
  await fleet.settled(["busy"], { withinMs: 30_000, on: ["h2"] });
  await expect
    .poll(async () => (await agentOf(h1).load(1)).items[0], waitOptions)
    .toMatchObject({ name: "busy", host: "h2" });
  expect((await dryRun()).stderr).toContain("Nothing to move");
});

it("a guest whose storage hangs still answers after a sample, and a frozen guest holds up only one", {
  timeout: 120_000,
  tags: ["fuse"],
}, async () => {
  await using fleet = await Fleet.start({ hosts: 1, guests: [], later: ["db"], berth: false, hook: false, nas: {} });
  const host = fleet.host("h1");
  writeFileSync(`${fleet.storage}/db.img`, Buffer.alloc(2 ** 20));
  const devices = `<disk type='file'><driver type='raw'/><source file='${nasPath}/db.img'/><target dev='hda'/></disk>`;
  await host.createByHand(tickingGuestXml({ name: "db", uuid: crypto.randomUUID(), devices }));
  const hypervisor = await openLibvirtHypervisor(host.libvirtd.qemuUri());
  onTestFinished(() => hypervisor.close());
  const { domains } = await hypervisor.observe();
  const writes = async () => (await hypervisor.guestCounters?.(domains))?.get("db")?.writes;

  const bindfs = (await host.libvirtd.run("pgrep", "-x", "bindfs")).stdout.trim();
  await host.libvirtd.run("kill", "-STOP", bindfs);
  try {
    expect([await writes(), await writes()]).toEqual([0, 0]);
  } finally {
    await host.libvirtd.run("kill", "-CONT", bindfs);
  }

  await host.signalGuest("db", "STOP");
  expect(await writes()).toBeUndefined();
  expect(await Promise.race([writes(), hypervisor.observe().then(() => "waited")])).toBeUndefined();
  await host.signalGuest("db", "CONT");
  await expect.poll(writes, waitOptions).toBe(0);
});
