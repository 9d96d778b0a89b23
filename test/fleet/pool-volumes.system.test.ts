/** Berth recognizes a disk whether a definition names it by path or as a volume of a storage pool. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { agentClient } from "@berth/agent/api/client";
import { afterAll, beforeAll, expect, it, vi } from "vitest";
import { makeDisk } from "../support/fleet/disk-record.ts";
import { Fleet } from "../support/fleet/fleet.ts";
import { type FleetHost, launcher } from "../support/fleet/fleet-host.ts";
import { fleetGuestXml, fleetPolicy, type GuestPromise } from "../support/fleet/fleet-policy.ts";

vi.setConfig({ testTimeout: 300_000, hookTimeout: 300_000 });

let fleet: Fleet;

const disk = (type: string, source: string, cache = "writeback") =>
  `<disk type='${type}' device='disk'><driver name='qemu' type='raw' cache='${cache}'/><source ${source}/><target dev='hda' bus='ide'/></disk>`;
const byVolume = (pool: string, cache?: string) => disk("volume", `pool='${pool}' volume='db.img'`, cache);
const byPath = () => disk("file", `file='${fleet.storage}/db.img'`);

beforeAll(async () => {
  fleet = await Fleet.start({
    hosts: 2,
    profile: "lan",
    guests: [{ name: "db", devices: byVolume("tank") }],
    berth: false,
  });
  makeDisk(join(fleet.storage, "db.img"));
  for (const { libvirtd } of fleet.hosts) {
    await libvirtd.virsh(
      `pool-create-as tank dir --target ${fleet.storage}; pool-define-as idle dir --target /srv/idle`,
    );
  }
  await fleet.startBerth();
  await fleet.calm(["db"]);
});

afterAll(() => fleet?.stop());

async function checkCodes(guests: readonly GuestPromise[]): Promise<readonly string[]> {
  const path = join(fleet.storage, "checked.cf");
  writeFileSync(path, fleetPolicy(guests));
  // The agents have this setting too. Without it, a watchdog device is expected to stop late writes.
  const check = `BERTH_WATCHDOG=none ${launcher} check ${path} || true`;
  const { stdout } = await fleet.host("h1").libvirtd.run("sh", "-c", check);
  return [...new Set(stdout.match(/\b(?:GUEST_)?DISK_[A-Z_]+/g))].sort();
}

const agentCodes = async (host: FleetHost) => (await host.snapshot()).policy.diagnostics.map(({ code }) => code);

it("`berth check` resolves a pool volume to its file", async () => {
  expect(await checkCodes([{ name: "a", devices: byVolume("tank", "unsafe") }])).toEqual([]);
  const guests = [
    { name: "a", devices: byVolume("tank") },
    { name: "b", devices: byPath() },
  ];
  expect(await checkCodes(guests)).toEqual(["GUEST_DISK_TWICE"]);
});

it.each(["idle", "missing"])(
  "`berth check` reports all disk hazards for a volume in the %s pool, which it cannot resolve",
  async (pool) => {
    const codes = await checkCodes([{ name: "a", devices: byVolume(pool, "unsafe") }]);
    expect(codes).toEqual(["DISK_NO_FENCE", "DISK_UNSAFE_CACHE"]);
  },
);

it("the hook refuses another guest on the volume of a guest that another host owns", async () => {
  const owner = await fleet.knownOwnerOf("db");
  const other = fleet.host(owner.name === "h1" ? "h2" : "h1");
  // Query the agent directly. On a busy machine the hook process could time out, and would then allow a guest that no
  // promise names.
  const client = agentClient({ socketPath: other.socketPath });
  for (const devices of [byPath(), byVolume("tank")]) {
    expect(await client.hook("stray", "prepare", fleetGuestXml({ name: "stray", devices }, fleet.storage))).toEqual({
      kind: "refused",
      sentence: expect.stringContaining(`stray has the disk of db, which ${owner.name} owns`),
    });
  }
});

it("the agent reevaluates a volume when its pool stops", async () => {
  const owner = await fleet.ownerOf("db");
  const other = fleet.host(owner.name === "h1" ? "h2" : "h1");
  expect(await agentCodes(other)).not.toContain("DISK_NO_FENCE");
  await other.libvirtd.virsh("pool-destroy tank");
  other.reload();
  await expect.poll(() => agentCodes(other), { timeout: 60_000 }).toContain("DISK_NO_FENCE");
});
