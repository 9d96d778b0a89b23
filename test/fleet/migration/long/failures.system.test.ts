/** What can happen to a move between real libvirtds. `npm run moves` */
import { rmSync } from "node:fs";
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
const patient = { timeout: 90_000 };

afterEach(async ({ task }) => {
  if (task.result?.state !== "fail") return;
  const lastWords = "grep -h -B3 'shutting down' /var/log/libvirt/qemu/*.log; true";
  for (const { name, libvirtd } of fleet.hosts.filter(({ isUp }) => isUp))
    console.log(`QEMU on ${name}:\n${(await libvirtd.run("sh", "-c", lastWords)).stdout}`);
});

/** Returns in the middle of a slow move. */
async function underWay(guest: string, title: string, phase = guest === "local" ? "disks" : "memory", more = "") {
  const [from, to, third] = await route(fleet, guest);
  const incident = await Incident.begin(fleet, `${guest} moves, ${title}`);
  const boots = diskOn(from, guest).boots.length;
  expect(await berth(third, `move ${guest} --to ${to.name} --bandwidth 1 --no-wait${more}`)).toMatchObject({ code: 0 });
  await expect.poll(() => moveOf(from, guest), patient).toMatchObject({ phase });
  const mayEnd = [from, to].map(({ name }) => `${guest} on ${name}`);
  /** @returns how often it has booted meanwhile */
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

/** Does this to what comes to the ports of moves, until it is disposed of. */
function firewall(host: FleetHost, verdict: string): Promise<AsyncDisposable> {
  return filter(host, `in tcp dport { 7949, ${directPorts} } ${verdict}`);
}

/** Each rule begins with its chain, `in` or `out`. */
async function filter({ libvirtd }: FleetHost, ...rules: readonly string[]): Promise<AsyncDisposable> {
  const chains = ["in", "out"].map((way) => `add chain inet wall ${way} { type filter hook ${way}put priority 0; }`);
  const added = rules.map((rule) => `add rule inet wall ${rule}`);
  await libvirtd.run("nft", ["add table inet wall", ...chains, ...added].join("; "));
  return { [Symbol.asyncDispose]: async () => void (await libvirtd.run("nft", "delete table inet wall")) };
}

/** The link of a host carries 8 Mbit/s, until it is disposed of: libvirt does not limit post-copy. */
async function slowLink({ libvirtd }: FleetHost): Promise<AsyncDisposable> {
  await libvirtd.run("tc", ..."qdisc add dev eth0 root tbf rate 8mbit burst 64kb latency 50ms".split(" "));
  return { [Symbol.asyncDispose]: async () => void (await libvirtd.run("tc", "qdisc", "del", "dev", "eth0", "root")) };
}

async function killAgent(host: FleetHost): Promise<void> {
  host.daemon("agent").signal("SIGKILL");
  await host.daemon("agent").ended;
  await host.start("agent");
}

/** A host that lacks a guest's data does not claim it, and gives this reason once the owner is late. */
const whyNotOn = async (host: FleetHost) =>
  (await host.snapshot()).claims.guests.find(({ guest }) => guest === "local")?.reason;

function commonCases(guest: string): void {
  it("runs on when the link is cut", async () => {
    const { from, to, endsOn } = await underWay(guest, "link cut");
    await using _wall = await firewall(to, "reject with tcp reset");
    await expect.poll(() => moveOf(from, guest), patient).toMatchObject({ phase: "failed" });
    expect(await endsOn(from)).toBe(0);
  });

  it("runs on when the destination loses its power, and no disk of its name is left there", async () => {
    const { from, to, endsOn } = await underWay(guest, "destination dies");
    await to.powerCut();
    await expect.poll(() => moveOf(from, guest), patient).toMatchObject({ phase: "failed" });
    await to.boot();
    expect(await endsOn(from)).toBe(0);
    if (guest === "local") await expect.poll(() => localFiles(to)).toEqual([expect.stringContaining(".unfinished-")]);
  });

  it("runs on when the destination's agent is killed", async () => {
    const { from, to, endsOn } = await underWay(guest, "destination's agent killed");
    await killAgent(to);
    expect(await endsOn(from)).toBe(0);
  });

  it("is paused, not killed, when all hosts lose their leases", async () => {
    const { from, to, third, endsOn } = await underWay(guest, "no quorum");
    await fleet.partition([from.name], [to.name, third.name]);
    await fleet.partition([to.name], [third.name]);
    await fleet.until("it is paused", (record) => executingOn(record, guest).length === 0, { withinMs: 30_000 });
    await fleet.pass(fleet.profile.stopMs);
    await fleet.heal();
    expect(await endsOn(from)).toBe(0);
  });

  it("ends on one host when its own agent is killed", async () => {
    const { from, endsOn } = await underWay(guest, "owner's agent killed");
    await killAgent(from);
    await endsOn(...(guest === "local" ? [from] : fleet.hosts));
  });
}

/** With so long a pause allowed, QEMU pauses the guest at once and sends its memory in the last phase. */
async function stallWhilePaused(transport: string): Promise<void> {
  await using _slow = await slowLink(await fleet.ownerOf("shared"));
  const [from, to] = await route(fleet, "shared");
  const incident = await Incident.begin(fleet, "shared moves, stream stalls while it is paused");
  const boots = fleet.diskOf("shared").boots.length;
  expect(await berth(from, `move shared --to ${to.name} --max-pause 15000 --no-wait`)).toMatchObject({ code: 0 });
  await fleet.until("it is paused", (record) => executingOn(record, "shared").length === 0, { withinMs: 60_000 });
  await using _wall = await firewall(to, "drop");
  await expect
    .poll(() => moveOf(from, "shared"), { timeout: 150_000 })
    .toMatchObject({ phase: "failed", transport, reason: expect.stringMatching(/ 60 s/) });
  await incident.finish({ on: [from.name], mayEnd: [`shared on ${to.name}`], withinMs: 60_000 });
  expect(fleet.diskOf("shared")).toMatchObject({ faults: [], boots: { length: boots } });
}

describe("a guest that moves by the direct transport", () => {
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

  async function directlyUnderWay(title: string) {
    const move = await underWay("shared", title);
    expect(await moveOf(move.from, "shared")).toMatchObject({ transport: "direct" });
    expect(await streams(move.from)).toContain(move.to.address);
    return move;
  }

  it("runs on when its stream stalls, and no connection is left", async () => {
    const { from, to, endsOn } = await directlyUnderWay("direct stream stalls");
    await using _wall = await firewall(to, "drop");
    await expect
      .poll(() => moveOf(from, "shared"), { timeout: 150_000 })
      .toMatchObject({ phase: "failed", reason: expect.stringContaining("no data was transferred") });
    expect(await streams(from)).toBe("");
    expect(await endsOn(from)).toBe(0);
  });

  it("continues at its owner when the stream stalls while it is paused", () => stallWhilePaused("direct"));

  it("boots elsewhere, and only there, when its owner's lease expires while the stream's ports stay open", async () => {
    const { from, to, third, endsOn } = await directlyUnderWay("lease expires beside a direct stream");
    {
      await using _wall = await filter(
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

describe("a moving guest with a shared disk", () => {
  beforeAll(async () => {
    fleet = await startMovingFleet({ guests: [{ name: "shared", disk: "unlocked", edit: withBallast }] });
  });
  afterAll(() => fleet?.stop());

  commonCases("shared");

  it("continues at its owner when the stream stalls while it is paused", () => stallWhilePaused("relay"));

  it("boots elsewhere when its owner loses its power", async () => {
    const { from, to, third, endsOn } = await underWay("shared", "owner dies");
    await from.powerCut();
    expect(await endsOn(to, third)).toBe(1);
    await from.boot();
  });

  it("goes on at its owner when the destination's libvirtd hangs in the last phase", async () => {
    const { from, to, endsOn } = await underWay("shared", "no answer to finish");
    await to.libvirtd.stopDaemon("SIGSTOP");
    await expect.poll(() => moveOf(from, "shared"), patient).toMatchObject({ phase: "failed" });
    await to.libvirtd.stopDaemon("SIGCONT");
    expect(await endsOn(from)).toBe(0);
  });

  it("is not resumed from a whole copy whose owner died before it gave its word", async () => {
    const { from, to, third, endsOn } = await underWay("shared", "owner dies while both stand still");
    await to.libvirtd.stopDaemon("SIGSTOP");
    await fleet.until("both stand still", (record) => executingOn(record, "shared").length === 0, { withinMs: 60_000 });
    await from.powerCut();
    await to.libvirtd.stopDaemon("SIGCONT");
    expect(await endsOn(to, third)).toBe(1);
    await from.boot();
  });

  it("boots elsewhere after a drain's --boot-after, also when the drained host's agent was restarted", async () => {
    const [from] = await route(fleet, "shared");
    await using _slow = await slowLink(from);
    expect(await berth(from, "drain --yes --bandwidth 1 --boot-after 10s")).toMatchObject({ code: 0 });
    await from.restart("agent");
    const sinceRestart = () => from.daemon("agent").log().split("LIFE_BEGINS").at(-1);
    await expect.poll(sinceRestart, patient).toContain("the live migration timed out");
    const on = fleet.hosts.flatMap((host) => (host === from ? [] : host.name));
    await fleet.settled(["shared"], { on, withinMs: 60_000 });
    await berth(from, "undrain");
  });

  it("is told beforehand of a firewall, and boots only where that is allowed", async () => {
    const [from, to] = await route(fleet, "shared");
    await using _wall = await firewall(to, "drop");
    const move = (more: string) => berth(from, `move shared --to ${to.name}${more}`);
    await expect.poll(async () => (await move(" -n")).stdout, patient).toMatch(/boot .* allow TCP port 7949/);
    expect(await move("")).toMatchObject({ code: 6 });
    expect(await move(" --boot")).toMatchObject({ code: 0 });
    expect(await fleet.ownerOf("shared")).toBe(to);
  });
});

describe("a guest that moves with post-copy", () => {
  beforeAll(async () => {
    fleet = await startMovingFleet({
      guests: [{ name: "shared", disk: "unlocked", edit: withBallast }],
      // By default the kernel allows userfaultfd only to root.
      qemuSettings: ['user = "root"'],
    });
  });
  afterAll(() => fleet?.stop());

  it("runs at the destination before its memory is there, with post-copy", async () => {
    await using _slow = await slowLink(await fleet.ownerOf("shared"));
    const { from, to, endsOn } = await underWay("shared", "post-copy", "post-copy", " --post-copy-after 1s");
    await expect.poll(() => to.libvirtd.virsh("domstate", "shared", "--reason")).toBe("running (post-copy)");
    expect(await endsOn(to)).toBe(0);
    expect(await moveOf(from, "shared")).toMatchObject({ phase: "arrived" });
  });

  it("boots anew when the link is cut in post-copy", async () => {
    await using _slow = await slowLink(await fleet.ownerOf("shared"));
    const { from, to, endsOn } = await underWay("shared", "post-copy cut", "post-copy", " --post-copy-after 1s");
    await using _wall = await firewall(to, "reject with tcp reset");
    await expect.poll(() => moveOf(from, "shared"), patient).toMatchObject({ phase: "failed" });
    expect(await endsOn(...fleet.hosts)).toBe(1);
  });
});

describe("a moving guest with a local disk", () => {
  beforeAll(async () => {
    fleet = await startMovingFleet({ guests: [{ name: "local", disk: "locked", edit: withLocalDisk }] });
  });
  afterAll(() => fleet?.stop());

  commonCases("local");

  it("is refused by `virsh migrate`, with the command that takes the disk along", async () => {
    const [from, to] = await route(fleet, "local");
    await expect(virshMigrate(from, to, "local", "--copy-storage-all")).rejects.toThrow("berth move local --to");
  });

  it("never boots from half a disk when both hosts lose their power and the destination is back first", async () => {
    const { from, to, endsOn } = await underWay("local", "both die");
    await Promise.all([from.powerCut(), to.powerCut()]);
    await to.boot();
    await expect.poll(() => whyNotOn(to), patient).toContain("local.img");
    await from.boot();
    expect(await endsOn(from)).toBe(1);
    expect(localFiles(to)).not.toContain("local.img");
  });

  it("recognises half a disk without the state directory's record of the move", async () => {
    const { from, to, endsOn } = await underWay("local", "destination forgets the move");
    await to.powerCut();
    rmSync(`${to.stateDir}/moves`, { recursive: true });
    await to.boot();
    expect(await endsOn(from)).toBe(0);
    await expect
      .poll(() => agentOf(from).move(from.name, "plan", { guest: "local", to: to.name }), patient)
      .toMatchObject({ how: "stay", reason: expect.stringContaining("unfinished copy") });
    for (const name of ["local.img", "local.img.berth-unfinished"]) rmSync(to.disk(`${localFolder}/${name}`));
  });

  it("never boots from the stale disk when its new host dies", async () => {
    const [from, to] = await route(fleet, "local");
    expect(await berth(from, `move local --to ${to.name}`)).toMatchObject({ code: 0 });
    const cutMs = await to.powerCut();
    await expect.poll(() => whyNotOn(from), patient).toContain("local.img");
    await to.boot();
    expect(await fleet.ownerOf("local")).toBe(to);
    expect((await fleet.recorder.look()).spans.filter(({ host, toMs }) => host !== to.name && toMs > cutMs)).toEqual(
      [],
    );
    expect(diskOn(to, "local").faults).toEqual([]);
  });
});
