/** Tests `moves.direct` between real libvirtds. It is enabled on h1 and h2, but not on h3. */
import { defaultMoveSettings, directPorts } from "@berth/runtime/config/move-settings";
import { afterAll, afterEach, beforeAll, expect, it, vi } from "vitest";
import type { Fleet } from "../../support/fleet/fleet.ts";
import type { FleetHost } from "../../support/fleet/fleet-host.ts";
import { fleetConfig } from "../../support/fleet/fleet-policy.ts";
import { Incident } from "../../support/fleet/incident.ts";
import { agentOf, berth, localFiles, moveOf, startMovingFleet } from "../../support/fleet/moving-fleet.ts";
import { withBallast, withLocalDisk } from "../../support/fleet/moving-guests.ts";

vi.setConfig({ testTimeout: 180_000, hookTimeout: 180_000 });

let fleet: Fleet;
const waitOptions = { timeout: 40_000 };
const ports = directPorts(defaultMoveSettings);
const inRange = (end: string) => `${end} >= :${ports[0]} and ${end} <= :${ports.at(-1)}`;

beforeAll(async () => {
  fleet = await startMovingFleet({
    guests: [
      { name: "shared", disk: "unlocked", edit: (xml) => withBallast(xml, 32) },
      { name: "local", disk: "locked", edit: withLocalDisk },
    ],
    // Post-copy needs userfaultfd, which the machine may deny to unprivileged users.
    qemuSettings: ['user = "root"'],
    prepare: (hosts) => {
      for (const host of hosts)
        host.writeConfig(fleetConfig([`moves: { direct: ${host.name !== "h3"}, address: ${host.address} }`]));
    },
  });
});
afterAll(() => fleet?.stop());
afterEach(async () => {
  await fleet.heal();
  for (const { libvirtd } of fleet.hosts) await libvirtd.run("sh", "-c", "tc qdisc del dev eth0 root; true");
});

async function endpoints(guest: string): Promise<[from: FleetHost, to: FleetHost]> {
  const from = await fleet.knownOwnerOf(guest);
  return [from, fleet.host(from.name === "h1" ? "h2" : "h1")];
}

const plan = (from: FleetHost, to: FleetHost, guest: string) =>
  agentOf(from).move(from.name, "plan", { guest, to: to.name });

async function sockets({ libvirtd }: FleetHost, options: string, end: string): Promise<string[]> {
  return (await libvirtd.run("ss", "-Htn", options, inRange(end))).stdout.split("\n").filter((line) => line !== "");
}

const cutDirect = (from: FleetHost, to: FleetHost) =>
  fleet.cut(
    ports.flatMap((port) => [
      { from: from.name, to: to.name, port },
      { from: to.name, to: from.name, port },
    ]),
  );

async function startSlowMigration(title: string, more = "", phase = "memory") {
  const [from, to] = await endpoints("shared");
  await expect.poll(() => plan(from, to, "shared"), waitOptions).toMatchObject({ transport: "direct" });
  await from.libvirtd.run("tc", ..."qdisc add dev eth0 root tbf rate 24mbit burst 64kb latency 20ms".split(" "));
  const incident = await Incident.begin(fleet, title);
  expect(await berth(from, `move shared --to ${to.name} --no-wait${more}`)).toMatchObject({ code: 0 });
  await expect.poll(() => moveOf(from, "shared"), waitOptions).toMatchObject({ phase, transport: "direct" });
  const staysAtSource = async () => {
    await expect.poll(() => sockets(from, "-p", "dport"), waitOptions).toEqual([]);
    await expect.poll(() => from.libvirtd.virsh("domjobinfo", "shared"), waitOptions).toMatch(/None/);
    await incident.finish({ guests: ["shared"], on: [from.name], mayEnd: [`shared on ${to.name}`], withinMs: 120_000 });
    expect(fleet.diskOf("shared")).toMatchObject({ faults: [], boots: [expect.anything()] });
  };
  return { from, to, incident, staysAtSource };
}

it("sends memory from QEMU to QEMU", async () => {
  const { from, to, incident } = await startSlowMigration("direct migration");
  const streams = await sockets(from, "-p", "dport");
  expect(streams.length).toBeGreaterThan(0);
  for (const stream of streams) expect(stream).toMatch(new RegExp(`${to.address}:.*qemu`));
  await from.libvirtd.run("tc", "qdisc", "del", "dev", "eth0", "root");
  await incident.finish({ guests: ["shared"], on: [to.name], ended: [`shared on ${from.name}`], withinMs: 120_000 });
  await expect.poll(() => moveOf(from, "shared"), waitOptions).toMatchObject({ phase: "arrived", transport: "direct" });
  expect(fleet.diskOf("shared")).toMatchObject({ faults: [], boots: [expect.anything()] });
});

it("listens on the migration address only, and copies a local disk through the relay", async () => {
  const [from, to] = await endpoints("local");
  await from.libvirtd.run("tc", ..."qdisc add dev eth0 root tbf rate 8mbit burst 64kb latency 20ms".split(" "));
  const moving = berth(from, `move local --to ${to.name}`);
  const listeners = async () => (await sockets(to, "-lp", "sport")).filter((line) => line.includes("qemu"));
  await expect.poll(listeners, waitOptions).toEqual([expect.stringContaining(` ${to.address}:`)]);
  await from.libvirtd.run("tc", "qdisc", "del", "dev", "eth0", "root");
  expect(await moving).toMatchObject({ code: 0, stderr: expect.stringContaining("(direct, unencrypted)") });
  await expect.poll(() => localFiles(to), waitOptions).toEqual(["local.img"]);
});

it("keeps the guest at the source when the link is reset", async () => {
  const { from, to, staysAtSource } = await startSlowMigration("direct link reset");
  await to.libvirtd.run("ss", "-Ktn", inRange("sport"));
  await expect.poll(() => moveOf(from, "shared"), waitOptions).toMatchObject({ phase: "failed" });
  await staysAtSource();
});

it("closes a stream that hangs on a cut link when the migration is canceled", async () => {
  const { from, to, staysAtSource } = await startSlowMigration("direct link cut, cancelled");
  await cutDirect(from, to);
  await expect.poll(() => moveOf(from, "shared"), waitOptions).toMatchObject({ bytes_per_second: 0 });
  expect(await berth(from, "move shared --cancel")).toMatchObject({ code: 0 });
  await expect.poll(() => moveOf(from, "shared"), waitOptions).toMatchObject({ phase: "failed" });
  await staysAtSource();
});

it("closes the hung stream of a killed agent after its restart", async () => {
  const { from, to, staysAtSource } = await startSlowMigration("direct link cut, agent killed");
  await cutDirect(from, to);
  from.daemon("agent").signal("SIGKILL");
  await from.daemon("agent").ended;
  await from.start("agent");
  await staysAtSource();
});

it("completes in post-copy", async () => {
  const { from, to, incident } = await startSlowMigration("direct post-copy", " --post-copy-after 1s", "post-copy");
  await from.libvirtd.run("tc", "qdisc", "del", "dev", "eth0", "root");
  await incident.finish({ guests: ["shared"], on: [to.name], ended: [`shared on ${from.name}`], withinMs: 120_000 });
  await expect.poll(() => moveOf(from, "shared"), waitOptions).toMatchObject({ phase: "arrived" });
});

it("falls back to the relay if the direct ports are blocked, and reports why", async () => {
  const [from, to] = await endpoints("shared");
  await cutDirect(from, to);
  await expect
    .poll(() => plan(from, to, "shared"), waitOptions)
    .toMatchObject({ how: "live", transport: "relay", reason: expect.stringContaining("berth-direct") });
});

it("uses the relay to and from a host that has not opted in", async () => {
  const [owner] = await endpoints("shared");
  for (const [from, to] of [
    [owner, fleet.host("h3")],
    [fleet.host("h3"), owner],
  ] as const) {
    await fleet.knownOwnerOf("shared");
    expect(await berth(from, `move shared --to ${to.name}`)).toMatchObject({ code: 0 });
    expect(await moveOf(from, "shared")).toMatchObject({ phase: "arrived", transport: "relay" });
  }
});
