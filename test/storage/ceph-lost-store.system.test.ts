import { join } from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import { Fleet } from "../support/fleet/fleet.ts";
import { addressOf, type FleetHost } from "../support/fleet/fleet-host.ts";
import { agentOf, berth } from "../support/fleet/moving-fleet.ts";
import { type CephCluster, cephDiskXml, cephUsers, startCeph } from "./ceph-cluster.ts";

const within = { timeout: 120_000, interval: 1_000 };
const timeout = 400_000;

let fleet: Fleet;
let ceph: CephCluster;
let owner: FleetHost;
let standby: FleetHost;

const storeOn = async ({ name }: FleetHost) =>
  (await agentOf(standby).list("hosts")).items.find((host) => host.name === name)?.stores?.[0];
const states = async () => [(await storeOn(owner))?.state, (await storeOn(standby))?.state];
const db = async () => (await agentOf(standby).list("guests")).items.find(({ host }) => host === owner.name);
const output = async (host: FleetHost, command: string) => {
  const { stdout, stderr } = await berth(host, command);
  return `${stdout} ${stderr}`.replaceAll(/\s+/g, " ");
};

beforeAll(async () => {
  const edit = (xml: string) => xml.replace(/<disk .*<\/disk>/, cephDiskXml(addressOf(3)));
  const guests = [{ name: "db", host: "h1|h2", disk: "locked", edit }] as const;
  fleet = await Fleet.start({ profile: "lan", guests, config: ["storage_failover_after: 15"], berth: false });
  ceph = await startCeph(fleet.host("h3"), join(fleet.folder, "ceph"));
  await ceph.defineSecrets(fleet.hosts);
  await fleet.startBerth();
  await fleet.calm(["db"]);
  owner = await fleet.ownerOf("db");
  standby = fleet.host(owner.name === "h1" ? "h2" : "h1");
}, timeout);

afterAll(() => fleet?.stop());

it("a host with a missing or wrong Ceph secret is not ready for failover, and reports why", { timeout }, async () => {
  const { secret } = cephUsers.libvirt;
  await expect.poll(states, within).toEqual(["responds", "responds"]);
  await standby.libvirtd.virsh(`secret-set-value ${secret} --file ${join(fleet.folder, "ceph", "weak.key")}`);
  await expect
    .poll(() => storeOn(standby), within)
    .toMatchObject({ state: "lacks", reason: expect.stringContaining("refuses the key") });

  await standby.libvirtd.virsh(`secret-undefine ${secret}`);
  const lack = `libvirt has no secret ${secret}`;
  await expect.poll(async () => (await db())?.failover?.obstacles[0]?.why, within).toContain(lack);
  for (const command of ["status", "doctor", `move db --to ${standby.name} --dry-run`])
    await expect.poll(() => output(standby, command), within).toContain(lack);

  await ceph.defineSecrets([standby]);
  await expect.poll(async () => (await db())?.failover?.ready, within).toEqual([standby.name]);
});

it("no guest fails over while the Ceph monitor responds but the OSD hangs", { timeout }, async () => {
  const osd = "$(cat osd.pid)";
  await ceph.run(`kill -STOP ${osd}`);
  await expect.poll(states, within).toEqual(["hangs", "hangs"]);
  await expect.poll(db, within).toMatchObject({ condition_reason: expect.stringContaining("no other host is known") });
  await ceph.run(`kill -CONT ${osd}`);
  await expect.poll(states, within).toEqual(["responds", "responds"]);
  await expect.poll(async () => (await db())?.condition, within).toBeUndefined();
  expect((await ceph.read()).boots).toMatchObject([{ host: owner.name }]);
});
