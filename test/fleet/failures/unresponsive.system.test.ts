/**
 * Components of h2 stop responding: a disk path, a mount, and libvirtd. The guest `bystander` on h2 uses neither the
 * path nor the mount.
 * @module-tag fuse
 */
import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { openLibvirtHypervisor } from "@berth/drivers/libvirt/libvirt-hypervisor";
import { afterAll, afterEach, beforeAll, expect, it, onTestFinished, vi } from "vitest";
import { makeDisk } from "../../support/fleet/disk-record.ts";
import { Fleet } from "../../support/fleet/fleet.ts";
import type { FleetHost } from "../../support/fleet/fleet-host.ts";
import { fleetPolicy, type GuestPromise } from "../../support/fleet/fleet-policy.ts";
import { endsOf } from "../../support/fleet/incident.ts";
import { agentOf, berth } from "../../support/fleet/moving-fleet.ts";
import { nowMs } from "../../support/fleet/recorder.ts";

const nas = "/run/nas";
const disk = `<disk type='file' device='disk'><driver name='qemu' type='raw'/><source file='${nas}/db.img'/><target dev='vda' bus='virtio'/></disk>`;
const guests: readonly GuestPromise[] = [
  { name: "bystander", host: "h2" },
  { name: "db", host: "h1|flagged", devices: disk },
];
const within = { timeout: 60_000, interval: 250 };

let fleet: Fleet;
let h1: FleetHost;
let h2: FleetHost;
let sinceMs: number;

const sh = (host: FleetHost, line: string) => host.libvirtd.run("sh", "-ec", line);
const signalServer = (signal: "STOP" | "CONT") => sh(h2, `kill -${signal} $(cat /run/bindfs.pid)`);
const policyOf = async (host: FleetHost) => (await host.snapshot()).policy;
const copyOf = async (guest: string, host: FleetHost) =>
  (await agentOf(host).list("guests")).items.find(({ name }) => name === guest);

/** Writes a policy in which any host may run `db` while a flag file exists on the mount. */
function writePolicy(promises: readonly GuestPromise[]): void {
  const flag = `  "flagged" expression => fileexists("${nas}/flag");\n`;
  const text = fleetPolicy(promises, [], fleet.storage).replace("classes:\n", `$&${flag}`);
  for (const host of fleet.hosts) host.writePolicy(text);
}

beforeAll(async () => {
  fleet = await Fleet.start({ hosts: 2, profile: "lan", guests, later: ["looped", "later"], berth: false });
  [h1, h2] = [fleet.host("h1"), fleet.host("h2")];
  const exported = join(fleet.storage, "nas");
  mkdirSync(exported);
  makeDisk(join(exported, "db.img"));
  for (const host of fleet.hosts) {
    const server = `bindfs -f -o attr_timeout=0,entry_timeout=0 ${exported} ${nas}`;
    await sh(host, `mkdir ${nas}; ${server} >/run/bindfs.log 2>&1 & echo $! >/run/bindfs.pid`);
    await vi.waitFor(() => sh(host, `test -e ${nas}/db.img`), within);
  }
  writePolicy(guests);
  await fleet.startBerth();
  await fleet.calm(["bystander", "db"]);
  sinceMs = nowMs();
});

afterEach(async () => {
  const record = await fleet.recorder.look(sinceMs);
  expect(record.events.filter(({ guest, event }) => guest === "bystander" && event === "suspended")).toEqual([]);
  expect(endsOf(record, sinceMs)).toEqual([]);
  await fleet.settled(["bystander"], { withinMs: 10_000, steadyMs: 0, on: ["h2"] });
});

afterAll(() => fleet?.stop());

it("a disk path that is a symlink loop blocks only its own guest", async () => {
  symlinkSync("looped.img", join(fleet.storage, "looped.img"));
  writePolicy([...guests, { name: "looped", host: "h2", disk: "locked" }]);
  const explanation = async () => (await berth(h2, "explain guest/looped")).stdout;
  await expect.poll(explanation, within).toMatch(/Too\s+many\s+levels\s+of\s+symbolic\s+links/);
  await expect.poll(() => copyOf("looped", h2), within).toMatchObject({ state: "off" });
  writePolicy(guests);
});

it("while a mount hangs, the policy keeps its last result and no disk on the mount counts as missing", async () => {
  const isFlagged = async () => (await policyOf(h2)).promises.find(({ name }) => name === "db")?.hostHolds;
  expect(await isFlagged()).toBe(false);
  writeFileSync(join(fleet.storage, "nas/flag"), "");
  await expect.poll(isFlagged, within).toBe(true);
  // h1 plans the move, and learns of h2's class by gossip.
  await expect.poll(async () => (await copyOf("db", h1))?.failover?.ready, within).toEqual(["h2"]);

  const hypervisor = await openLibvirtHypervisor(h2.libvirtd.qemuUri());
  onTestFinished(() => hypervisor.close());
  const volume = h2.libvirtd.outsidePath(`${nas}/new.qcow2`);

  await signalServer("STOP");
  try {
    const existing = hypervisor.existingVolumes([volume]);
    const move = berth(h1, "move db --to h2 --dry-run");
    writePolicy([...guests, { name: "later", host: "h2" }]);
    const problems = async () => (await policyOf(h2)).diagnostics.map(({ message }) => message).join();
    await expect.poll(problems, within).toContain(`${nas} does not respond`);
    expect(await isFlagged()).toBe(true);
    expect(JSON.stringify(await move)).toContain(`${nas} does not respond`);
    expect(await existing, "a disk that cannot be inspected must not be created").toContain(volume);
  } finally {
    await signalServer("CONT");
  }
  await expect.poll(() => copyOf("later", h2), within).toMatchObject({ state: "running" });
});

it("every host reports a guest as unknown, with a growing age, while its libvirtd hangs", async () => {
  await h2.libvirtd.stopDaemon("SIGSTOP");
  try {
    for (const host of fleet.hosts) {
      await expect.poll(() => copyOf("bystander", host), within).toMatchObject({ host: "h2", state: "unknown" });
      await expect.poll(async () => (await copyOf("bystander", host))?.age_seconds, within).toBeGreaterThan(1);
      expect((await berth(host, "get guests")).stdout).toMatch(/bystander.*unknown.*has not responded for \d+s/);
    }
  } finally {
    await h2.libvirtd.stopDaemon("SIGCONT");
  }
  await expect.poll(() => copyOf("bystander", h1), within).toMatchObject({ state: "running" });
});
