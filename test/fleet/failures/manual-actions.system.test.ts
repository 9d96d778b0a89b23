import { grantMs } from "@berth/claims";
import { afterAll, beforeAll, describe, expect, it, vi } from "vitest";
import { Fleet } from "../../support/fleet/fleet.ts";
import type { FleetHost } from "../../support/fleet/fleet-host.ts";
import { disturbancesOf, endsOf, Incident } from "../../support/fleet/incident.ts";
import { nowMs } from "../../support/fleet/recorder.ts";
import { executingOn, overlapMs, presentOn, timeToExactlyOne } from "../../support/fleet/run-record.ts";

// All hosts share two CPUs. An incident takes seconds, but can take minutes on a busy machine or if something is wrong.
vi.setConfig({ testTimeout: 300_000, hookTimeout: 300_000 });

let fleet: Fleet;
/** The disk is unlocked, because otherwise QEMU itself would refuse a second copy. */
const guests = [{ name: "g1", disk: "unlocked" }] as const;

function anotherThan(host: FleetHost): FleetHost {
  const other = fleet.hosts.find(({ name }) => name !== host.name);
  if (other === undefined) throw new Error("there is no other host");
  return other;
}

describe("manual actions on the wrong host", () => {
  beforeAll(async () => {
    fleet = await Fleet.start({ guests });
  });

  afterAll(async () => {
    await fleet?.stop();
  });

  it("the hook refuses a start and names the owner; without the hook, the agent destroys the copy", async () => {
    const owner = await fleet.knownOwnerOf("g1");
    const wrong = anotherThan(owner);
    const refused = await Incident.begin(fleet, `manual start on ${wrong.name}, with the hook`);
    const refusal = await wrong.createByHand(fleet.xmlOf("g1")).then(
      () => "",
      (error: Error) => error.message,
    );
    expect(refusal).toContain(owner.name);
    await refused.finish({ undisturbed: ["g1"] });

    wrong.setHook(false);
    await wrong.libvirtd.stopDaemon();
    const stoppedMs = nowMs();
    await wrong.libvirtd.startDaemon();
    const hasReconnected = async () => {
      const sinceStopMs = nowMs() - stoppedMs;
      const { hypervisorProblem, observation } = await wrong.snapshot();
      return hypervisorProblem === undefined && observation !== undefined && observation.ageMs < sinceStopMs;
    };
    await fleet.until("the agent has reconnected to libvirtd", hasReconnected, { withinMs: 60_000, everyMs: 100 });
    const bare = await Incident.begin(fleet, `manual start on ${wrong.name}, without the hook`);
    const logged = wrong.daemon("agent").log().length;
    // virsh fails if the agent lists its guests during the start, because the agent then destroys the copy immediately.
    await wrong.createByHand(fleet.xmlOf("g1")).catch(() => undefined);
    bare.fault();
    await expect.poll(() => wrong.daemon("agent").log().slice(logged)).toContain("GUEST_DESTROYED");
    await bare.finish({ undisturbed: ["g1"], on: [owner.name], mayEnd: [`g1 on ${wrong.name}`], overlapMaxMs: 3_000 });
    wrong.setHook(true);
  });

  it("a manually resumed copy on a partitioned host is paused again immediately", async () => {
    const owner = await fleet.ownerOf("g1");
    const others = fleet.hosts.map(({ name }) => name).filter((name) => name !== owner.name);
    const incident = await Incident.begin(fleet, `manual resume on ${owner.name}, partitioned`);
    await fleet.partition([owner.name], others);
    await fleet.until("g1 is elsewhere", (r) => others.includes(executingOn(r, "g1").join()), { withinMs: 30_000 });
    await owner.libvirtd.virsh("resume", "g1");
    incident.fault();
    await fleet.until("g1 is only elsewhere again", (r) => executingOn(r, "g1").length === 1, { withinMs: 10_000 });
    await fleet.pass(grantMs(fleet.profile));
    await fleet.heal();
    await incident.finish({ on: others, ended: [`g1 on ${owner.name}`], overlapMaxMs: 1_000, withinMs: 40_000 });
  });
});

describe("a guest that ran on two hosts before Berth was started", () => {
  it("keeps running without a pause where it has run longest, and the other copy is suspended and destroyed", async () => {
    await using fleet = await Fleet.start({ guests, berth: false });
    const [h1, h2] = [fleet.host("h1"), fleet.host("h2")];
    // Remove the hook, because it would query an agent that is not running yet.
    for (const host of [h1, h2]) {
      host.setHook(false);
      await host.libvirtd.stopDaemon();
      await host.libvirtd.startDaemon();
    }
    await h2.createByHand(fleet.xmlOf("g1"));
    await fleet.until("g1 runs on h2", (r) => executingOn(r, "g1").join() === "h2", { withinMs: 10_000 });
    await fleet.pass(2_000);
    await h1.createByHand(fleet.xmlOf("g1"));
    await fleet.until("g1 runs twice", (r) => overlapMs(r.spans) > 500, { withinMs: 10_000 });
    const sinceMs = nowMs();
    await fleet.startBerth();
    await fleet.until("one copy is left", (r) => presentOn(r, "g1").length === 1, { withinMs: 60_000 });
    const record = await fleet.settled(["g1"], { withinMs: 30_000 });
    const since = await fleet.recorder.look(sinceMs);
    const exactlyOneMs = timeToExactlyOne(since, "g1", sinceMs);
    console.log(
      `e2e ${fleet.profile.name} | on two hosts before the agents start: exactly one ${exactlyOneMs?.toFixed(0)} ms after the start of the agents`,
    );
    expect(executingOn(record, "g1")).toEqual(["h2"]);
    expect(disturbancesOf(since, "g1", sinceMs)).toEqual([]);
    expect(endsOf(since, sinceMs)).toEqual(["g1 on h1"]);
  });
});
