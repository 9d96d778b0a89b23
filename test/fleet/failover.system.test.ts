// @module-tag quick
import { afterAll, beforeAll, describe, expect, it, vi } from "vitest";
import { Fleet } from "../support/fleet/fleet.ts";
import type { FleetHost } from "../support/fleet/fleet-host.ts";
import { guestsOn, Incident } from "../support/fleet/incident.ts";
import { executingOn, overlapMs, presentOn } from "../support/fleet/run-record.ts";

// All hosts share two CPUs. An incident takes seconds, but can take minutes on a busy machine or if something is wrong.
vi.setConfig({ testTimeout: 300_000, hookTimeout: 300_000 });

let fleet: Fleet;
const promised = ["lone", "pair", "roam"];

beforeAll(async () => {
  fleet = await Fleet.start({
    guests: [
      { name: "lone", host: "h1", disk: "locked", meta: ["on_isolated=pause"] },
      // Unlocked because one test runs this guest twice, which QEMU's lock would prevent.
      { name: "pair", host: "h1|h2", disk: "unlocked" },
      { name: "roam", disk: "locked" },
      { name: "nowhere", host: "no_such_host" },
    ],
  });
});

afterAll(async () => {
  await fleet?.stop();
});

function othersThan(host: FleetHost): readonly string[] {
  return fleet.hosts.map(({ name }) => name).filter((name) => name !== host.name);
}

async function degradedOn(host: FleetHost): Promise<readonly string[]> {
  return (await host.snapshot()).degraded;
}

describe("placement by class", () => {
  it("runs each guest on exactly one host that has its class, or nowhere if no host has it", async () => {
    const record = await fleet.settled(promised, { withinMs: 120_000 });
    expect(executingOn(record, "lone")).toEqual(["h1"]);
    expect(["h1", "h2"]).toContain(executingOn(record, "pair")[0]);
    expect(presentOn(record, "nowhere")).toEqual([]);
    expect(overlapMs(record.spans)).toBe(0);
    const locations = promised.map((guest) => `${guest} on ${executingOn(record, guest)}`);
    console.log(`e2e ${fleet.profile.name} | start: overlap 0 ms; ${locations.join(", ")}, nowhere on none`);
  });
});

/**
 * A host that is fenced for the failover of one guest starts its next incarnation with nothing running. All its guests
 * are stopped, including those that no other host may run, which it then restarts.
 */
describe("a guest stays on exactly one host", () => {
  it("when its host loses power, and when that host is back", async () => {
    const owner = await fleet.ownerOf("pair");
    const gone = await guestsOn(fleet, owner.name);
    const survivors = promised.filter((guest) => guest !== "lone" || owner.name !== "h1");
    const cut = await Incident.begin(fleet, `power cut of ${owner.name}`, promised);
    cut.fault(await owner.powerCut());
    await cut.finish({ guests: survivors, ended: gone });

    const back = await Incident.begin(fleet, `${owner.name} boots again`, survivors);
    await owner.boot();
    await back.finish({ guests: promised, undisturbed: survivors, withinMs: 30_000 });
  });

  it("when its host is partitioned from both others: it pauses and fails over, and the paused copy is destroyed", async () => {
    const owner = await fleet.ownerOf("pair");
    const ended = await guestsOn(fleet, owner.name);
    const movable = ended.map((text) => text.split(" ")[0] ?? "").filter((guest) => guest !== "lone");
    const incident = await Incident.begin(fleet, `${owner.name} partitioned from both others`, promised);
    incident.fault(await fleet.partition([owner.name], othersThan(owner)));
    await fleet.until(
      `${movable} on another host`,
      (record) => movable.every((guest) => othersThan(owner).includes(executingOn(record, guest).join())),
      { withinMs: 30_000 },
    );
    await fleet.heal();
    await incident.finish({ guests: promised, ended, withinMs: 40_000 });
  });

  it("when its agent is killed and restarted immediately", async () => {
    const owner = await fleet.ownerOf("roam");
    const incident = await Incident.begin(fleet, `agent of ${owner.name} killed, started again`, promised);
    await owner.daemon("agent").kill();
    incident.fault();
    await owner.start("agent");
    await incident.finish({ guests: promised });
  });

  it("when its agent stays down, and a guest then crashes under the standby", async () => {
    const owner = await fleet.ownerOf("pair");
    const guestsOnOwner = await guestsOn(fleet, owner.name);
    const names = guestsOnOwner.map((text) => text.split(" ")[0] ?? "").filter((guest) => guest !== "lone");
    const incident = await Incident.begin(fleet, `agent of ${owner.name} killed, away`, promised);
    await owner.daemon("agent").kill();
    await fleet.until("the standby runs", () => owner.deadManLog().includes("STANDBY_STARTED"), { withinMs: 30_000 });
    await owner.signalGuest("pair", "KILL");
    incident.fault();
    await fleet.until(
      `${names} on another host`,
      (record) => names.every((guest) => othersThan(owner).includes(executingOn(record, guest)[0] ?? "")),
      { withinMs: 30_000 },
    );
    await owner.start("agent");
    await incident.finish({ guests: promised, ended: guestsOnOwner, withinMs: 40_000 });
  });

  it("when its QEMU is frozen and its agent is stopped: the dead-man kills the QEMU without waiting for it", async () => {
    const owner = await fleet.ownerOf("pair");
    const guestsOnOwner = await guestsOn(fleet, owner.name);
    const incident = await Incident.begin(fleet, `QEMU of pair frozen, agent of ${owner.name} SIGSTOP`, promised);
    await owner.signalGuest("pair", "STOP");
    owner.daemon("agent").signal("SIGSTOP");
    incident.fault();
    await fleet.until(
      "pair runs elsewhere, and its frozen process is gone",
      (record) =>
        presentOn(record, "pair").length === 1 && othersThan(owner).includes(executingOn(record, "pair").join()),
      { withinMs: 30_000 },
    );
    owner.daemon("agent").signal("SIGCONT");
    await incident.finish({ guests: promised, ended: guestsOnOwner, withinMs: 40_000 });
  });
});

describe("agent and dead-man both stopped, with `watchdog: none`", () => {
  it("cause a split brain until they resume, a risk that the status reports in advance", async () => {
    const owner = await fleet.ownerOf("pair");
    expect((await degradedOn(owner)).join("; ")).toMatch(/watchdog/);
    const guestsOnOwner = await guestsOn(fleet, owner.name);
    const incident = await Incident.begin(fleet, `agent and dead-man of ${owner.name} SIGSTOP`, promised);
    owner.daemon("dead-man").signal("SIGSTOP");
    owner.daemon("agent").signal("SIGSTOP");
    incident.fault();
    // Wait until the guests' ticks show an overlap, so that there is one to measure however soon the daemons resume.
    await fleet.until("pair runs twice", (record) => overlapMs(record.spans, incident.sinceMs) > 100, {
      withinMs: 30_000,
    });
    owner.daemon("dead-man").signal("SIGCONT");
    owner.daemon("agent").signal("SIGCONT");
    const { overlapMs: overlap } = await incident.finish({
      guests: promised,
      ended: guestsOnOwner,
      overlapMaxMs: 20_000,
      withinMs: 40_000,
    });
    expect(overlap).toBeGreaterThan(0);
  });
});
