/**
 * One host's agent hangs for a minute, which is twice the time after which peers query the voters about an unreachable
 * owner. The other two hosts keep working, so the tests that need only two hosts run during that minute, with a guest
 * that is not on the hung host.
 */
import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { grantMs } from "@berth/claims";
import { afterAll, beforeAll, expect, it, vi } from "vitest";
import { Fleet } from "../../support/fleet/fleet.ts";
import type { FleetHost } from "../../support/fleet/fleet-host.ts";
import { guestsOn, Incident, takeoverBoundMs } from "../../support/fleet/incident.ts";
import { nowMs } from "../../support/fleet/recorder.ts";
import { executingOn, presentOn, type RunRecord } from "../../support/fleet/run-record.ts";

// All hosts share two CPUs. An incident takes seconds, but can take minutes on a busy machine or if something is wrong.
vi.setConfig({ testTimeout: 300_000, hookTimeout: 300_000 });

const hangsForMs = 60_000;
/** The host of `pair` also has a guest that no other host may run, which must wait for that host throughout. */
const guests = [
  { name: "pair", host: "h1|h2", disk: "locked" },
  { name: "lone", host: "h1", disk: "locked", meta: ["on_isolated=pause"] },
  { name: "sole", host: "h2", disk: "unlocked", meta: ["on_isolated=pause"] },
] as const;
const image = "/var/lib/libvirt/images/wired.img";
const nic = "<interface type='network'><source network='lan'/></interface>";
const disk = `<disk type='file'><driver type='raw'/><source file='${image}'/><target dev='vda'/></disk>`;
/** A guest on a network. Each host has its own copy of its disk image. */
const wired = { name: "wired", host: "store", devices: `${nic}${disk}`, meta: ["data=disposable"] };

let fleet: Fleet;
let hung: FleetHost;
let guestsOnHung: readonly string[];
let hangIncident: Incident;

beforeAll(async () => {
  const prepare = (hosts: readonly FleetHost[]) => {
    for (const host of hosts) {
      host.setClass("store", true);
      mkdirSync(dirname(host.disk(image)), { recursive: true });
      writeFileSync(host.disk(image), Buffer.alloc(65_536));
    }
  };
  // Converge every 2 s, because a stopped guest is undefined only by the next convergence run.
  fleet = await Fleet.start({ guests, later: ["wired"], config: ["pass_period: 2"], prepare });
  hung = await fleet.ownerOf("pair");
  guestsOnHung = await guestsOn(fleet, hung.name);
  hangIncident = await Incident.begin(fleet, `agent of ${hung.name} SIGSTOP for a minute`);
  hung.daemon("agent").signal("SIGSTOP");
  hangIncident.fault();
});

afterAll(async () => {
  await fleet?.stop();
});

function othersThan(host: FleetHost): readonly string[] {
  return fleet.hosts.map(({ name }) => name).filter((name) => name !== host.name);
}

async function networksOf(host: FleetHost): Promise<readonly string[]> {
  return (await host.libvirtd.virsh("net-list", "--name")).split("\n");
}

it("a guest fails over from a host whose agent is stopped", async () => {
  const isElsewhere = (record: RunRecord) => othersThan(hung).includes(executingOn(record, "pair").join());
  await fleet.until("pair elsewhere", isElsewhere, { withinMs: takeoverBoundMs(fleet) });
});

it("a network promised in the same policy as its guest is active on the guest's host", async () => {
  fleet.setPolicy([...guests, wired], [{ name: "lan" }]);
  const owner = await fleet.ownerOf("wired");
  expect(await owner.libvirtd.virsh("domiflist", "wired")).toMatch(/network +lan/);
  expect(await networksOf(owner)).toContain("lan");
});

it("a guest moves when its host loses the required class", async () => {
  const owner = await fleet.ownerOf("wired");
  const incident = await Incident.begin(fleet, `class store removed from ${owner.name}`, ["wired"]);
  owner.setClass("store", false);
  incident.fault();
  fleet.reload();
  await incident.finish({ guests: ["wired"], on: othersThan(owner), ended: [`wired on ${owner.name}`] });
  owner.setClass("store", true);
  fleet.reload();
});

it("a guest stops and starts as the policy changes, without disturbing other guests", async () => {
  const owner = await fleet.ownerOf("wired");
  const incident = await Incident.begin(fleet, "policy: wired down, then running", ["wired"]);
  fleet.setPolicy([...guests, { ...wired, state: "down" }], [{ name: "lan" }]);
  incident.fault();
  await fleet.until("wired is down", (record) => presentOn(record, "wired").length === 0, { withinMs: 30_000 });
  fleet.setPolicy([...guests, wired], [{ name: "lan" }]);
  const ended = [`wired on ${owner.name}`];
  await incident.finish({ guests: ["wired"], undisturbed: ["pair"], ended, withinMs: 40_000 });
});

it("a guest keeps running without a pause while its libvirtd is stopped and restarted", async () => {
  const owner = await fleet.ownerOf("wired");
  const incident = await Incident.begin(fleet, `libvirtd of ${owner.name} stopped and started`, ["wired"]);
  incident.fault();
  await owner.libvirtd.stopDaemon();
  await fleet.pass(grantMs(fleet.profile) + 1_000);
  await owner.libvirtd.startDaemon();
  await incident.finish({ guests: ["wired"], undisturbed: ["wired"] });
});

it("a guest stays on exactly one host while its dead-man is stopped, and the status reports the dead-man", async () => {
  const owner = await fleet.ownerOf("wired");
  const incident = await Incident.begin(fleet, `dead-man of ${owner.name} SIGSTOP`, ["wired"]);
  owner.daemon("dead-man").signal("SIGSTOP");
  incident.fault();
  const isReported = async () =>
    /dead-man.*(silent|no sign|not responding)/.test((await owner.snapshot()).degraded.join());
  await fleet.until("the status reports the dead-man", isReported, { withinMs: 20_000 });
  await fleet.pass(grantMs(fleet.profile) + 2_000);
  owner.daemon("dead-man").signal("SIGCONT");
  await incident.finish({ guests: ["wired"], withinMs: 40_000 });
});

it("a guest runs on exactly one host after its QEMU was frozen for longer than a lease", async () => {
  const owner = await fleet.ownerOf("wired");
  const incident = await Incident.begin(fleet, `QEMU of wired frozen on ${owner.name}`, ["wired"]);
  await owner.signalGuest("wired", "STOP");
  incident.fault();
  await fleet.pass(grantMs(fleet.profile) + 2_000);
  await owner.signalGuest("wired", "CONT");
  await incident.finish({ guests: ["wired"], withinMs: 40_000 });
});

it("a network promised as deleted stays while a guest uses it", async () => {
  const owner = await fleet.ownerOf("wired");
  fleet.setPolicy([...guests, wired], [{ name: "lan", state: "delete" }]);
  const isSeen = async () => {
    const { lastPass } = await owner.snapshot();
    return lastPass?.promises.some(({ name, promised }) => name === "lan" && promised === "delete") === true;
  };
  await fleet.until("a convergence run has seen the network's delete promise", isSeen, { withinMs: 20_000 });
  expect(await networksOf(owner)).toContain("lan");
});

it("a guest promised as deleted is stopped before its network is deleted, is undefined, and keeps its disk", async () => {
  const owner = await fleet.ownerOf("wired");
  const sinceMs = nowMs();
  fleet.setPolicy([...guests, { ...wired, state: "delete" }], [{ name: "lan", state: "delete" }]);
  const isGone = async () => !(await networksOf(owner)).includes("lan");
  await fleet.until("the network is gone", isGone, { withinMs: 30_000 });
  expect(await owner.libvirtd.virsh("list", "--name")).not.toContain("wired");
  // The network waits only until the guest is off. The definition also waits until the claim is released.
  await expect.poll(() => owner.libvirtd.virsh("list", "--all", "--name")).not.toContain("wired");
  const lastEvents = async () => {
    const { events } = await fleet.recorder.look(sinceMs);
    const own = events.filter(({ guest, host }) => guest === "wired" && host === owner.name);
    return own.map(({ event }) => event).slice(-2);
  };
  await expect.poll(lastEvents).toEqual(["stopped", "undefined"]);
  expect(existsSync(owner.disk(image))).toBe(true);
  fleet.setPolicy(guests);
});

it("each guest is on exactly one host after the agent resumes a minute later", async () => {
  await fleet.pass(hangIncident.sinceMs + hangsForMs - nowMs());
  hung.daemon("agent").signal("SIGCONT");
  hangIncident.fault();
  const mayEnd = othersThan(hung).map((name) => `wired on ${name}`);
  await hangIncident.finish({ guests: guests.map(({ name }) => name), ended: guestsOnHung, mayEnd, withinMs: 40_000 });
});
