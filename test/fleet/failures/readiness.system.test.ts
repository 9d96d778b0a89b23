/** Only h1 can start these guests: one has a local disk, the other needs a bridge and an ISO. */
import { mkdirSync } from "node:fs";
import { afterAll, beforeAll, expect, it } from "vitest";
import { makeDisk } from "../../support/fleet/disk-record.ts";
import { Fleet } from "../../support/fleet/fleet.ts";
import type { FleetHost } from "../../support/fleet/fleet-host.ts";
import { agentOf, berth } from "../../support/fleet/moving-fleet.ts";
import { localFolder, withLocalDisk } from "../../support/fleet/moving-guests.ts";

const iso = `${localFolder}/tools.iso`;
const devices = `<interface type='bridge'><source bridge='br40'/><model type='virtio'/><rom enabled='no'/></interface><disk type='file' device='cdrom'><source file='${iso}'/><target dev='hdc' bus='ide'/></disk>`;
const guests = [
  { name: "local", disk: "locked", edit: withLocalDisk, meta: ["mode=gossip"] },
  { name: "web", devices },
] as const;
const within = { timeout: 60_000, interval: 500 };

let fleet: Fleet;
let h1: FleetHost;

const provide = (host: FleetHost) =>
  host.libvirtd.run("sh", "-ec", `ip link add br40 up type bridge; truncate -s 1M ${iso}`);
const runs = async (host: FleetHost) => (await host.libvirtd.virsh("list", "--name")).trim().split("\n").sort();
const outputOf = async (line: string) => JSON.stringify(await berth(h1, line));
const failoverOf = async (guest: string) =>
  (await agentOf(h1).list("guests")).items.find(({ name }) => name === guest)?.failover;

beforeAll(async () => {
  fleet = await Fleet.start({ profile: "lan", guests, berth: false });
  h1 = fleet.host("h1");
  for (const host of fleet.hosts) mkdirSync(host.disk(localFolder), { recursive: true });
  makeDisk(h1.disk(`${localFolder}/local.img`));
  await provide(h1);
  await fleet.startBerth();
  await fleet.calm(fleet.guests);
  expect(await runs(h1)).toEqual(["local", "web"]);
});
afterAll(() => fleet?.stop());

it("reports in advance what other hosts lack for a failover", async () => {
  for (const [guest, lack] of Object.entries({ local: "the data is on h1", web: "br40" })) {
    const obstacle = { why: expect.stringContaining(lack) };
    await expect.poll(async () => (await failoverOf(guest))?.obstacles, within).toMatchObject([obstacle, obstacle]);
  }
  expect(await outputOf("get guests -o wide")).toMatch(/none \(on h2, h3: medium \S+tools.iso is missing; .* br40\)/);
  expect(await outputOf("plan --without h1")).toMatch(/the data is on h1.*tools.iso.*br40/);
  expect(await outputOf("status")).toContain("no_failover");
});

it("refuses to drain, move or release a guest that no other host can start", async () => {
  const ids = await h1.libvirtd.virsh("list");
  for (const line of ["drain --yes", "move web --boot --yes", "move local --to h2 --boot --yes", "release local --yes"])
    expect(await berth(h1, line), line).toMatchObject({ code: 6 });
  expect(await h1.libvirtd.virsh("list")).toBe(ids);
});

it("at shutdown, hands over a guest once another host is ready for it, and restarts the others locally after undrain", async () => {
  const h3 = fleet.host("h3");
  await provide(h3);
  await expect.poll(async () => (await failoverOf("web"))?.ready, within).toEqual(["h3"]);
  expect(await berth(h1, "drain --yes --anyway --wait --boot-after at_shutdown --timeout 60s")).toMatchObject({
    code: 0,
  });
  await expect.poll(() => runs(h3), within).toEqual(["web"]);
  await berth(h1, "undrain");
  await expect.poll(() => runs(h1), within).toEqual(["local"]);
});
