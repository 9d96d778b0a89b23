import { afterAll, beforeAll, describe, expect, it, vi } from "vitest";
import { Fleet } from "../../support/fleet/fleet.ts";
import type { FleetHost } from "../../support/fleet/fleet-host.ts";
import { guestsOn, Incident } from "../../support/fleet/incident.ts";
import { nowMs } from "../../support/fleet/recorder.ts";

// All hosts share two CPUs. An incident takes seconds, but can take minutes on a busy machine or if something is wrong.
vi.setConfig({ testTimeout: 300_000, hookTimeout: 300_000 });

const guests = [
  { name: "roam", disk: "locked" },
  { name: "site", host: "h1|h2", disk: "unlocked" },
] as const;

let fleet: Fleet;

beforeAll(async () => {
  fleet = await Fleet.start({ guests });
});

afterAll(async () => {
  await fleet?.stop();
});

describe("a guest stays on exactly one host", () => {
  it("during a rolling restart of all agents", async () => {
    const incident = await Incident.begin(fleet, "rolling restart of all agents");
    incident.fault();
    for (const host of fleet.hosts) {
      await host.restart("agent");
      await fleet.until(`${host.name} renews`, () => host.isReady(fleet.hosts.map(({ name }) => name)), {
        withinMs: 20_000,
      });
    }
    await incident.finish({ withinMs: 60_000 });
  });

  it("while another voter is restarted, without a pause", async () => {
    const owner = await fleet.ownerOf("roam");
    const voter = fleet.hosts.find((host) => host !== owner) ?? owner;
    const incident = await Incident.begin(fleet, `voter ${voter.name} killed and started`);
    await voter.daemon("agent").kill();
    incident.fault();
    await voter.start("agent");
    await fleet.until(`${voter.name} renews`, () => voter.isReady(fleet.hosts.map(({ name }) => name)), {
      withinMs: 20_000,
    });
    await incident.finish({ undisturbed: ["roam"] });
  });
});

describe("a voter whose disk was wiped", () => {
  it("is replaced, and the fleet then survives the loss of another host", async () => {
    const owner = await fleet.ownerOf("roam");
    const wiped = fleet.hosts.findLast((host) => host !== owner);
    if (wiped === undefined) throw new Error("a fleet of three hosts has two others");
    const lost = await guestsOn(fleet, wiped.name);
    const incident = await Incident.begin(fleet, `voter ${wiped.name} wiped and booted`);
    incident.fault(await wiped.powerCut());
    wiped.wipeVoter();
    await wiped.boot();
    const votesAgain = async (host: FleetHost) => {
      const claims = (await host.snapshot().catch(() => undefined))?.claims;
      return claims?.voter?.active === true && claims.config.number > 1;
    };
    const allVote = async () => (await Promise.all(fleet.hosts.map(votesAgain))).every(Boolean);
    await fleet.until("every host votes in a configuration with the new disk", allVote, {
      withinMs: 60_000,
      everyMs: 100,
    });
    await incident.finish({ undisturbed: ["roam"], ended: lost, withinMs: 60_000 });

    const gone = await guestsOn(fleet, owner.name);
    const second = await Incident.begin(fleet, `power cut of ${owner.name} after that`);
    second.fault(await owner.powerCut());
    await second.finish({ ended: gone, withinMs: 40_000 });
    expect(nowMs()).toBeGreaterThan(second.sinceMs);
  });
});
