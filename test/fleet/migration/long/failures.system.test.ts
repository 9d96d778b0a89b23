/** Failures during live migration between real libvirtds. Run with `npm run moves`. */

import { rmSync } from "node:fs";
import { watch } from "node:fs/promises";
import { afterAll, afterEach, beforeAll, describe, expect, it, vi } from "vitest";
import { readDisk } from "../../../support/fleet/disk-record.ts";
import type { Fleet } from "../../../support/fleet/fleet.ts";
import type { FleetHost } from "../../../support/fleet/fleet-host.ts";
import { fleetConfig } from "../../../support/fleet/fleet-policy.ts";
import { Incident } from "../../../support/fleet/incident.ts";
import {
  agentOf,
  berth,
  localFiles,
  moveOf,
  route,
  startMovingFleet,
  virshMigrate,
} from "../../../support/fleet/moving-fleet.ts";
import { localFolder, withBallast, withLocalDisk } from "../../../support/fleet/moving-guests.ts";
import { executingOn } from "../../../support/fleet/run-record.ts";

vi.setConfig({ testTimeout: 300_000, hookTimeout: 300_000 });

let fleet: Fleet;
const waitOptions = { timeout: 90_000 };

afterEach(async ({ task }) => {
  if (task.result?.state !== "fail") return;
  const shutdownLog = "grep -h -B3 'shutting down' /var/log/libvirt/qemu/*.log; true";
  for (const { name, libvirtd } of fleet.hosts.filter(({ isUp }) => isUp))
    console.log(`QEMU on ${name}:\n${(await libvirtd.run("sh", "-c", shutdownLog)).stdout}`);
});

async function startSlowMigration(
  guest: string,
  title: string,
  phase = guest === "local" ? "disks" : "memory",
  more = "",
) {
  const [from, to, third] = await route(fleet, guest);
  const incident = await Incident.begin(fleet, `${guest} moves, ${title}`);
  const boots = diskOn(from, guest).boots.length;
  expect(await berth(third, `move ${guest} --to ${to.name} --bandwidth 1 --no-wait${more}`)).toMatchObject({ code: 0 });
  await expect.poll(() => moveOf(from, guest), waitOptions).toMatchObject({ phase });
  const mayEnd = [from, to].map(({ name }) => `${guest} on ${name}`);
  /** Checks that the guest ends up on one of `hosts`, and returns how often it has booted since the migration began. */
  const endsOn = async (...hosts: readonly FleetHost[]) => {
    await incident.finish({ on: hosts.map(({ name }) => name), mayEnd, withinMs: 180_000 });
    const disk = diskOn(await fleet.ownerOf(guest), guest);
    expect(disk.faults).toEqual([]);
    return disk.boots.length - boots;
  };
  return { from, to, third, endsOn };
}

function diskOn(host: FleetHost, guest: string) {
  return guest === "local" ? readDisk(host.disk(`${localFolder}/local.img`)) : fleet.diskOf(guest);
}

const directPorts = "7950-7965";

/** Applies an nftables verdict to incoming traffic on the migration ports until the result is disposed of. */
function firewall(host: FleetHost, verdict: string): Promise<AsyncDisposable> {
  return filter(host, `in tcp dport { 7949, ${directPorts} } ${verdict}`);
}

async function filter({ libvirtd }: FleetHost, ...rules: readonly string[]): Promise<AsyncDisposable> {
  const chains = ["in", "out"].map(
    (direction) => `add chain inet wall ${direction} { type filter hook ${direction}put priority 0; }`,
  );
  const added = rules.map((rule) => `add rule inet wall ${rule}`);
  await libvirtd.run("nft", ["add table inet wall", ...chains, ...added].join("; "));
  return { [Symbol.asyncDispose]: async () => void (await libvirtd.run("nft", "delete table inet wall")) };
}

/** Throttles the link itself, because libvirt's bandwidth limit does not apply to post-copy. */
async function slowLink({ libvirtd }: FleetHost): Promise<AsyncDisposable> {
  await libvirtd.run("tc", ..."qdisc add dev eth0 root tbf rate 8mbit burst 64kb latency 50ms".split(" "));
  return { [Symbol.asyncDispose]: async () => void (await libvirtd.run("tc", "qdisc", "del", "dev", "eth0", "root")) };
}

async function killAgent(host: FleetHost): Promise<void> {
  host.daemon("agent").signal("SIGKILL");
  await host.daemon("agent").ended;
  await host.start("agent");
}

/** A host that lacks the data of the guest `local` reports this once the owner is overdue. */
const whyNotOn = async (host: FleetHost) =>
  (await host.snapshot()).claims.guests.find(({ guest }) => guest === "local")?.reason;

function commonCases(guest: string): void {
  it("keeps running on the source when the link is cut", async () => {
    const { from, to, endsOn } = await startSlowMigration(guest, "link cut");
    await using _firewall = await firewall(to, "reject with tcp reset");
    await expect.poll(() => moveOf(from, guest), waitOptions).toMatchObject({ phase: "failed" });
    expect(await endsOn(from)).toBe(0);
  });

  it("keeps running when the destination loses power, and leaves no disk under its real name there", async () => {
    const { from, to, endsOn } = await startSlowMigration(guest, "destination dies");
    await to.powerCut();
    await expect.poll(() => moveOf(from, guest), waitOptions).toMatchObject({ phase: "failed" });
    await to.boot();
    expect(await endsOn(from)).toBe(0);
    if (guest === "local") await expect.poll(() => localFiles(to)).toEqual([expect.stringContaining(".unfinished-")]);
  });

  it("keeps running when the destination's agent is killed", async () => {
    const { from, to, endsOn } = await startSlowMigration(guest, "destination's agent killed");
    await killAgent(to);
    expect(await endsOn(from)).toBe(0);
  });

  it("is paused, not killed, when all hosts lose their leases", async () => {
    const { from, to, third, endsOn } = await startSlowMigration(guest, "no quorum");
    await fleet.partition([from.name], [to.name, third.name]);
    await fleet.partition([to.name], [third.name]);
    await fleet.until("it is paused", (record) => executingOn(record, guest).length === 0, { withinMs: 30_000 });
    await fleet.pass(fleet.profile.stopMs);
    await fleet.heal();
    expect(await endsOn(from)).toBe(0);
  });

  it("ends up on exactly one host when the source's agent is killed", async () => {
    const { from, endsOn } = await startSlowMigration(guest, "owner's agent killed");
    await killAgent(from);
    await endsOn(...(guest === "local" ? [from] : fleet.hosts));
  });
}

/** The high downtime limit makes QEMU pause the guest immediately and send its memory in the last phase. */
async function stallWhilePaused(transport: string): Promise<void> {
  await using _slow = await slowLink(await fleet.ownerOf("shared"));
  const [from, to] = await route(fleet, "shared");
  const incident = await Incident.begin(fleet, "shared moves, stream stalls while it is paused");
  const boots = fleet.diskOf("shared").boots.length;
  expect(await berth(from, `move shared --to ${to.name} --max-pause 15000 --no-wait`)).toMatchObject({ code: 0 });
  await fleet.until("it is paused", (record) => executingOn(record, "shared").length === 0, { withinMs: 60_000 });
  await using _firewall = await firewall(to, "drop");
  await expect
    .poll(() => moveOf(from, "shared"), { timeout: 150_000 })
    .toMatchObject({ phase: "failed", transport, reason: expect.stringContaining("paused for 15 s") });
  // The stall alone outlasts the time allowed for the recovery, which therefore counts from here.
  incident.fault();
  await incident.finish({ on: [from.name], mayEnd: [`shared on ${to.name}`], withinMs: 60_000 });
  expect(fleet.diskOf("shared")).toMatchObject({ faults: [], boots: { length: boots } });
}

describe("a guest that is migrating by the direct transport", () => {
  beforeAll(async () => {
    fleet = await startMovingFleet({
      guests: [{ name: "shared", disk: "unlocked", edit: withBallast }],
      prepare: (hosts) => {
        for (const host of hosts) host.writeConfig(fleetConfig([`moves: { direct: true, address: ${host.address} }`]));
      },
    });
  });
  afterAll(() => fleet?.stop());

  const streams = async ({ libvirtd }: FleetHost) =>
    (await libvirtd.run("ss", "-Htn", "state", "established", "dport >= :7950 and dport <= :7965")).stdout;

  async function startDirectMigration(title: string) {
    const move = await startSlowMigration("shared", title);
    expect(await moveOf(move.from, "shared")).toMatchObject({ transport: "direct" });
    expect(await streams(move.from)).toContain(move.to.address);
    return move;
  }

  it("keeps running when the stream stalls, and no connection remains open", async () => {
    const { from, to, endsOn } = await startDirectMigration("direct stream stalls");
    await using _firewall = await firewall(to, "drop");
    await expect
      .poll(() => moveOf(from, "shared"), { timeout: 150_000 })
      .toMatchObject({ phase: "failed", reason: expect.stringContaining("no data was transferred") });
    expect(await streams(from)).toBe("");
    expect(await endsOn(from)).toBe(0);
  });

  it("resumes on the source when the stream stalls while the guest is paused", () => stallWhilePaused("direct"));

  it("restarts on exactly one other host when the source's lease expires while the migration ports stay reachable", async () => {
    const { from, to, third, endsOn } = await startDirectMigration("lease expires beside a direct stream");
    {
      await using _firewall = await filter(
        from,
        `in tcp sport ${directPorts} accept`,
        `out tcp dport ${directPorts} accept`,
        `in ip saddr { ${to.address}, ${third.address} } drop`,
        `out ip daddr { ${to.address}, ${third.address} } drop`,
      );
      await fleet.until(
        "it runs elsewhere",
        (record) => executingOn(record, "shared").some((host) => host !== from.name),
        {
          withinMs: 90_000,
        },
      );
      expect(await streams(from)).toBe("");
    }
    expect(await endsOn(to, third)).toBe(1);
  });

  commonCases("shared");
});

describe("a migrating guest with a shared disk", () => {
  beforeAll(async () => {
    fleet = await startMovingFleet({ guests: [{ name: "shared", disk: "unlocked", edit: withBallast }] });
  });
  afterAll(() => fleet?.stop());

  commonCases("shared");

  it("resumes on the source when the stream stalls while the guest is paused", () => stallWhilePaused("relay"));

  it("restarts on another host when the source loses power", async () => {
    const { from, to, third, endsOn } = await startSlowMigration("shared", "owner dies");
    await from.powerCut();
    expect(await endsOn(to, third)).toBe(1);
    await from.boot();
  });

  it("resumes on the source when the destination's libvirtd hangs in the last phase", async () => {
    const { from, to, endsOn } = await startSlowMigration("shared", "no answer to finish");
    await to.libvirtd.stopDaemon("SIGSTOP");
    await expect.poll(() => moveOf(from, "shared"), waitOptions).toMatchObject({ phase: "failed" });
    await to.libvirtd.stopDaemon("SIGCONT");
    expect(await endsOn(from)).toBe(0);
  });

  it("restarts instead of resuming from a complete copy if the source dies before it confirms the handover", async () => {
    const { from, to, third, endsOn } = await startSlowMigration("shared", "owner dies while both copies are paused");
    await to.libvirtd.stopDaemon("SIGSTOP");
    await fleet.until("both copies are paused", (record) => executingOn(record, "shared").length === 0, {
      withinMs: 60_000,
    });
    await from.powerCut();
    await to.libvirtd.stopDaemon("SIGCONT");
    expect(await endsOn(to, third)).toBe(1);
    await from.boot();
  });

  it("restarts on another host after a drain's --boot-after, even if the drained host's agent was restarted", async () => {
    const [from] = await route(fleet, "shared");
    await using _slow = await slowLink(from);
    expect(await berth(from, "drain --yes --bandwidth 1 --boot-after 10s")).toMatchObject({ code: 0 });
    await from.restart("agent");
    const sinceRestart = () => from.daemon("agent").log().split("LIFE_BEGINS").at(-1);
    await expect.poll(sinceRestart, waitOptions).toContain("the live migration timed out");
    const on = fleet.hosts.flatMap((host) => (host === from ? [] : host.name));
    await fleet.settled(["shared"], { on, withinMs: 60_000 });
    await berth(from, "undrain");
  });

  it("is not migrated through a blocking firewall, which a dry run reports, and restarts only with --boot", async () => {
    const [from, to] = await route(fleet, "shared");
    await using _firewall = await firewall(to, "drop");
    const move = (more: string) => berth(from, `move shared --to ${to.name}${more}`);
    await expect.poll(async () => (await move(" -n")).stdout, waitOptions).toMatch(/boot .* allow TCP port 7949/);
    expect(await move("")).toMatchObject({ code: 6 });
    expect(await move(" --boot")).toMatchObject({ code: 0 });
    expect(await fleet.ownerOf("shared")).toBe(to);
  });
});

describe("a guest that is migrating with post-copy", () => {
  beforeAll(async () => {
    fleet = await startMovingFleet({
      guests: [{ name: "shared", disk: "unlocked", edit: withBallast }],
      // By default the kernel allows userfaultfd only to root.
      qemuSettings: ['user = "root"'],
    });
  });
  afterAll(() => fleet?.stop());

  it("runs at the destination before all its memory has arrived", async () => {
    await using _slow = await slowLink(await fleet.ownerOf("shared"));
    const { from, to, endsOn } = await startSlowMigration("shared", "post-copy", "post-copy", " --post-copy-after 1s");
    await expect.poll(() => to.libvirtd.virsh("domstate", "shared", "--reason")).toBe("running (post-copy)");
    expect(await endsOn(to)).toBe(0);
    expect(await moveOf(from, "shared")).toMatchObject({ phase: "arrived" });
  });

  it("restarts when the link is cut during post-copy", async () => {
    await using _slow = await slowLink(await fleet.ownerOf("shared"));
    const { from, to, endsOn } = await startSlowMigration(
      "shared",
      "post-copy cut",
      "post-copy",
      " --post-copy-after 1s",
    );
    await using _firewall = await firewall(to, "reject with tcp reset");
    await expect.poll(() => moveOf(from, "shared"), waitOptions).toMatchObject({ phase: "failed" });
    expect(await endsOn(...fleet.hosts)).toBe(1);
  });
});

describe("a migrating guest with a local disk", () => {
  beforeAll(async () => {
    fleet = await startMovingFleet({ guests: [{ name: "local", disk: "locked", edit: withLocalDisk }] });
  });
  afterAll(() => fleet?.stop());

  commonCases("local");

  it("restarts from the copy when the destination loses power just after the handover", async () => {
    const { from, to, endsOn } = await startSlowMigration("local", "destination dies at the handover");
    for await (const { filename } of watch(from.disk(localFolder))) if (filename?.includes(".stale-")) break;
    to.daemon("agent").signal("SIGKILL");
    await to.powerCut();
    await to.boot();
    expect(await endsOn(to)).toBe(1);
  });

  it("cannot be moved by `virsh migrate`, whose error suggests `berth move`", async () => {
    const [from, to] = await route(fleet, "local");
    await expect(virshMigrate(from, to, "local", "--copy-storage-all")).rejects.toThrow("berth move local --to");
  });

  it("never boots from a partial disk copy when both hosts lose power and the destination returns first", async () => {
    const { from, to, endsOn } = await startSlowMigration("local", "both die");
    await Promise.all([from.powerCut(), to.powerCut()]);
    await to.boot();
    await expect.poll(() => whyNotOn(to), waitOptions).toContain("local.img");
    await from.boot();
    expect(await endsOn(from)).toBe(1);
    expect(localFiles(to)).not.toContain("local.img");
  });

  it("has its partial disk copy recognized even if the destination lost its record of the migration", async () => {
    const { from, to, endsOn } = await startSlowMigration("local", "destination forgets the move");
    await to.powerCut();
    rmSync(`${to.stateDir}/moves`, { recursive: true });
    await to.boot();
    expect(await endsOn(from)).toBe(0);
    await expect
      .poll(() => agentOf(from).move(from.name, "plan", { guest: "local", to: to.name }), waitOptions)
      .toMatchObject({ how: "stay", reason: expect.stringContaining("unfinished copy") });
    for (const name of ["local.img", "local.img.berth-unfinished"]) rmSync(to.disk(`${localFolder}/${name}`));
  });

  it("never boots from the stale disk on the source when its new host dies", async () => {
    const [from, to] = await route(fleet, "local");
    expect(await berth(from, `move local --to ${to.name}`)).toMatchObject({ code: 0 });
    const cutMs = await to.powerCut();
    await expect.poll(() => whyNotOn(from), waitOptions).toContain("local.img");
    await to.boot();
    expect(await fleet.ownerOf("local")).toBe(to);
    expect((await fleet.recorder.look()).spans.filter(({ host, toMs }) => host !== to.name && toMs > cutMs)).toEqual(
      [],
    );
    expect(diskOn(to, "local").faults).toEqual([]);
  });
});
