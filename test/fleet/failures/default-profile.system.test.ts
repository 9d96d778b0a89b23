import { describe, expect, it, vi } from "vitest";
import { Fleet } from "../../support/fleet/fleet.ts";
import { guestsOn, Incident } from "../../support/fleet/incident.ts";

// All hosts share two CPUs. An incident takes seconds, but can take minutes on a busy machine or if something is wrong.
vi.setConfig({ testTimeout: 300_000, hookTimeout: 300_000 });

describe("with the default profile", () => {
  it("a guest runs elsewhere after a power cut of its host", async () => {
    await using fleet = await Fleet.start({ profile: "lan", guests: [{ name: "roam", disk: "locked" }] });
    await fleet.settled(["roam"], { withinMs: 120_000 });
    const owner = await fleet.ownerOf("roam");
    const gone = await guestsOn(fleet, owner.name);
    const incident = await Incident.begin(fleet, `power cut of ${owner.name}`);
    incident.fault(await owner.powerCut());
    const { exactlyOneMs } = await incident.finish({ ended: gone });
    expect(exactlyOneMs).toBeGreaterThan(fleet.profile.fenceMs);
  });
});
