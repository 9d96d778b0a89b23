/**
 * Hosts lose their shared storage while they still reach each other. The storage is a FUSE mount, where requests wait
 * in the kernel as they do for NFS.
 * @module-tag fuse
 */
import { expect, it, vi } from "vitest";
import { Fleet } from "../../support/fleet/fleet.ts";
import type { FleetHost } from "../../support/fleet/fleet-host.ts";
import { agentOf, berth } from "../../support/fleet/moving-fleet.ts";
import { executingOn, overlapsOf, presentOn } from "../../support/fleet/run-record.ts";

const nas = "/run/nas";
const within = { timeout: 90_000, interval: 500 };

const sh = (host: FleetHost, line: string) => host.libvirtd.run("sh", "-ec", line);
const signalServer = (host: FleetHost, signal: "STOP" | "CONT") => sh(host, `kill -${signal} $(cat /run/bindfs.pid)`);

it("a guest stays on its host while no host reaches its storage, and fails over to the first host that does", {
  timeout: 300_000,
}, async () => {
  const edit = (xml: string) => xml.replace(/<source file='[^']*'/, `<source file='${nas}/db.img'`);
  // A FUSE mount cannot be fenced, so this checks that the fence command runs, but not the disk's consistency.
  const config = ["storage_failover_after: 3", "disk_fence: /bin/sh /run/fence"];
  const guests = [{ name: "db", disk: "locked", edit }] as const;
  await using fleet = await Fleet.start({ profile: "lan", guests, config, berth: false });
  for (const host of fleet.hosts) {
    await sh(host, `mkdir ${nas}; bindfs -f ${fleet.storage} ${nas} >/run/bindfs.log 2>&1 & echo $! >/run/bindfs.pid`);
    await sh(host, `echo 'echo "$@" >>/run/fence.log' >/run/fence`);
    await vi.waitFor(() => sh(host, `test -e ${nas}/db.img`), within);
  }
  await fleet.startBerth();
  await fleet.calm(["db"]);
  const owner = await fleet.ownerOf("db");
  const [next, third] = fleet.hosts.filter((host) => host !== owner) as [FleetHost, FleetHost];
  const states = async () => (await agentOf(third).list("hosts")).items.map(({ stores }) => stores?.[0]?.state);
  const db = async () => (await agentOf(third).list("guests")).items.find(({ host }) => host === owner.name);
  await expect.poll(states, within).toEqual(["responds", "responds", "responds"]);
  await expect.poll(async () => (await db())?.failover?.ready, within).toHaveLength(2);
  await expect.poll(() => fleet.diskOf("db").boots, within).toHaveLength(1);

  await Promise.all([next, third].map((host) => signalServer(host, "STOP")));
  await expect.poll(async () => (await states()).toSorted(), within).toEqual(["hangs", "hangs", "responds"]);
  await signalServer(owner, "STOP");
  await expect.poll(db, within).toMatchObject({ condition: "storage-lost" });
  const status = (await berth(third, "status")).stdout.replaceAll(/\s+/g, " ");
  expect(status).toContain(`${nas} does not respond; it stays: no other host is known to reach its storage`);

  await signalServer(next, "CONT");
  await expect.poll(async () => executingOn(await fleet.recorder.look(), "db"), within).toEqual([next.name]);
  await expect.poll(() => fleet.diskOf("db").boots.at(-1)?.host, within).toBe(next.name);
  expect((await sh(next, "cat /run/fence.log")).stdout).toBe(`${owner.name} db\n`);
  expect(presentOn(await fleet.recorder.look(), "db")).toContain(owner.name);

  await Promise.all([owner, third].map((host) => signalServer(host, "CONT")));
  await expect.poll(async () => presentOn(await fleet.recorder.look(), "db"), within).toEqual([next.name]);
  await expect.poll(states, within).toEqual(["responds", "responds", "responds"]);
  expect(owner.deadManLog()).not.toContain("THAWED");
  expect(overlapsOf((await fleet.recorder.look(0)).spans, 0)).toEqual([]);

  await sh(next, `umount --lazy ${nas}`);
  await sh(third, "kill -KILL $(cat /run/bindfs.pid)");
  const storesOn = async ({ name }: FleetHost) =>
    (await agentOf(owner).list("hosts")).items.find((host) => host.name === name)?.stores;
  await expect.poll(() => storesOn(next), within).toMatchObject([{ state: "lacks", reason: `${nas} is not mounted` }]);
  await expect
    .poll(() => storesOn(third), within)
    .toMatchObject([{ state: "hangs", reason: expect.stringContaining("not connected") }]);
  expect((await agentOf(owner).list("guests")).items.filter(({ condition }) => condition)).toEqual([]);
});
