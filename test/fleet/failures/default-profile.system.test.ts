import { describe, expect, it, vi } from "vitest";
import { Fleet } from "../../support/fleet/fleet.ts";
import { launcher } from "../../support/fleet/fleet-host.ts";
import { guestsOn, Incident } from "../../support/fleet/incident.ts";
import { executingOn, presentOn, type RunRecord } from "../../support/fleet/run-record.ts";

// All hosts share two CPUs. An incident takes seconds, but can take minutes on a busy machine or if something is wrong.
vi.setConfig({ testTimeout: 300_000, hookTimeout: 300_000 });

describe("with the default profile", () => {
  it("a guest runs elsewhere after a power cut of its host", async () => {
    await using fleet = await Fleet.start({ profile: "lan-guarded", guests: [{ name: "roam", disk: "locked" }] });
    await fleet.settled(["roam"], { withinMs: 120_000 });
    const owner = await fleet.ownerOf("roam");
    const gone = await guestsOn(fleet, owner.name);
    const incident = await Incident.begin(fleet, `power cut of ${owner.name}`);
    incident.fault(await owner.powerCut());
    const { exactlyOneMs } = await incident.finish({ ended: gone });
    expect(exactlyOneMs).toBeGreaterThan(fleet.profile.fenceMs);
  });

  it("a host whose agent and dead-man hang is reset before its guest starts elsewhere", async () => {
    await using fleet = await Fleet.start({ profile: "lan-guarded", guests: [{ name: "roam" }] });
    await fleet.settled(["roam"], { withinMs: 120_000 });
    const owner = await fleet.ownerOf("roam");
    const incident = await Incident.begin(fleet, `agent and dead-man of ${owner.name} SIGSTOP`);
    for (const daemon of ["dead-man", "agent"] as const) owner.daemon(daemon).signal("SIGSTOP");
    incident.fault();
    const hasMoved = (record: RunRecord) => executingOn(record, "roam").some((host) => host !== owner.name);
    await fleet.until("roam runs elsewhere", hasMoved, { withinMs: 60_000 });
    expect(await incident.finish({ ended: [`roam on ${owner.name}`] })).toMatchObject({ overlapMs: 0 });
    expect(() => owner.libvirtd).toThrow();
  });

  it("the guest of a hung host without a watchdog device waits until that host is confirmed dead", async () => {
    await using fleet = await Fleet.start({ profile: "lan-guarded", watchdog: "missing", guests: [{ name: "roam" }] });
    await fleet.settled(["roam"], { withinMs: 120_000 });
    const owner = await fleet.ownerOf("roam");
    const other = fleet.hosts.find((host) => host !== owner) as typeof owner;
    const berth = async (...args: string[]) => (await other.libvirtd.run(launcher, ...args)).stdout;
    await expect.poll(() => berth("status")).toContain(`the guests of ${owner.name} fail over only after`);
    const incident = await Incident.begin(fleet, `agent and dead-man of ${owner.name} SIGSTOP`);
    for (const daemon of ["dead-man", "agent"] as const) owner.daemon(daemon).signal("SIGSTOP");
    incident.fault();
    await expect.poll(() => berth("explain", "guest/roam"), { timeout: 60_000 }).toContain("it has no watchdog device");
    expect(presentOn(await fleet.recorder.look(), "roam")).toEqual([owner.name]);
    await owner.powerCut();
    await berth("confirm-dead", owner.name, "--i-have-fenced", owner.name, "--operator", "test");
    expect(await incident.finish({ ended: [`roam on ${owner.name}`] })).toMatchObject({ overlapMs: 0 });
  });
});
