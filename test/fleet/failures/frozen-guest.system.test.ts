/**
 * A host loses its lease while the suspend of its guest is blocked. The guest's disk is on a FUSE mount, where requests
 * wait in the kernel as they do for NFS.
 * @module-tag fuse
 */
import { afterAll, beforeAll, expect, it, vi } from "vitest";
import { Fleet } from "../../support/fleet/fleet.ts";
import type { FleetHost } from "../../support/fleet/fleet-host.ts";
import { agentOf, berth } from "../../support/fleet/moving-fleet.ts";
import { executingOn, overlapsOf, presentOn } from "../../support/fleet/run-record.ts";

const nas = "/run/nas";
const within = { timeout: 90_000, interval: 500 };
const timeout = 300_000;

let fleet: Fleet;

const sh = (host: FleetHost, line: string) => host.libvirtd.run("sh", "-ec", line);
const signalServer = (host: FleetHost, signal: "STOP" | "CONT") => sh(host, `kill -${signal} $(cat /run/bindfs.pid)`);
const othersOf = (host: FleetHost) => fleet.hosts.filter((other) => other !== host).map(({ name }) => name);
const explanation = async (host: FleetHost) => (await berth(host, "explain guest/db")).stdout;

function logOf(host: FleetHost): () => string {
  const start = host.deadManLog().length;
  return () => host.deadManLog().slice(start);
}

beforeAll(async () => {
  const edit = (xml: string) => xml.replace(/<source file='[^']*'/, `<source file='${nas}/db.img'`);
  fleet = await Fleet.start({ profile: "lan", guests: [{ name: "db", disk: "locked", edit }], berth: false });
  for (const host of fleet.hosts) {
    await sh(host, `mkdir ${nas}; bindfs -f ${fleet.storage} ${nas} >/run/bindfs.log 2>&1 & echo $! >/run/bindfs.pid`);
    await vi.waitFor(() => sh(host, `test -e ${nas}/db.img`), within);
  }
  await fleet.startBerth();
  await fleet.calm(["db"]);
}, timeout);

afterAll(() => fleet?.stop());

it("a frozen guest keeps its memory through an outage of peers and storage, and restarts of dead-man and agent", {
  timeout,
}, async () => {
  const owner = await fleet.ownerOf("db");
  const log = logOf(owner);
  await expect.poll(() => fleet.diskOf("db").boots, within).toHaveLength(1);
  await signalServer(owner, "STOP");
  await fleet.cut(fleet.hosts.flatMap((from) => othersOf(from).map((to) => ({ from: from.name, to }))));
  await expect.poll(log, within).toContain("FROZEN db");

  await owner.daemon("dead-man").kill();
  await Promise.all([owner.start("dead-man"), owner.restart("agent")]);
  await expect.poll(() => explanation(owner), within).toMatch(/frozen:\s+this\s+host\s+has\s+no\s+lease/);
  expect((await agentOf(owner).list("guests")).items).toMatchObject([{ name: "db", state: "paused" }]);

  await fleet.heal();
  await expect.poll(() => explanation(owner), within).toMatch(/frozen:\s+it\s+continues\s+when/);
  const last = fleet.diskOf("db").boots[0]?.last ?? 0;
  await signalServer(owner, "CONT");
  await expect.poll(() => fleet.diskOf("db").boots.at(-1)?.last, within).toBeGreaterThan(last + 5);
  expect(fleet.diskOf("db")).toMatchObject({ boots: [{ host: owner.name }], faults: [] });
  expect(log()).not.toContain("KILLED");
});

it("a frozen guest is killed and fails over if libvirtd hangs and the guest holds locks on working storage", {
  timeout,
}, async () => {
  await fleet.calm(["db"]);
  const owner = await fleet.ownerOf("db");
  const log = logOf(owner);
  await owner.libvirtd.stopDaemon("SIGSTOP");
  await fleet.partition([owner.name], othersOf(owner));
  await expect.poll(log, within).toContain("KILLED db: frozen, and its disk locks");
  await fleet.settled(["db"], { withinMs: within.timeout, on: othersOf(owner) });
  await owner.libvirtd.stopDaemon("SIGCONT");
  await fleet.heal();
  expect(fleet.diskFaults()).toEqual([]);
});

it("a frozen guest never resumes once its host is fenced, and is killed only after its pending I/O has ended", {
  timeout,
}, async () => {
  await fleet.calm(["db"]);
  const owner = await fleet.ownerOf("db");
  const log = logOf(owner);
  await signalServer(owner, "STOP");
  const sinceMs = await fleet.partition([owner.name], othersOf(owner));
  const hasFailedOver = async () => executingOn(await fleet.recorder.look(), "db").some((host) => host !== owner.name);
  await expect.poll(hasFailedOver, within).toBe(true);

  await fleet.heal();
  await expect.poll(() => explanation(owner), within).toMatch(/incarnation\s+is\s+fenced/);
  // Wait longer than libvirt takes to escalate from SIGTERM to SIGKILL.
  await fleet.pass(12_000);
  expect(presentOn(await fleet.recorder.look(), "db")).toContain(owner.name);

  await signalServer(owner, "CONT");
  await fleet.calm(["db"]);
  await expect.poll(log, within).toContain("KILLED db: frozen, and this host no longer owns it");
  expect(log()).not.toContain("THAWED");
  expect(overlapsOf((await fleet.recorder.look(sinceMs)).spans, sinceMs)).toEqual([]);
});
