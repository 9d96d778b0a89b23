/** Planned restarts on the default profile, with agents that take far longer than a lease to come back. */
import { afterAll, beforeAll, expect, it, vi } from "vitest";
import { Fleet } from "../support/fleet/fleet.ts";
import type { FleetHost } from "../support/fleet/fleet-host.ts";
import { guestsOn, Incident } from "./incident.ts";

vi.setConfig({ testTimeout: 300_000, hookTimeout: 300_000 });

const slowStartMs = 30_000;
const guests = ["roam", "on-h1", "on-h2", "on-h3"];
let fleet: Fleet;

beforeAll(async () => {
  const promises = guests.map((name) => (name === "roam" ? { name } : { name, host: name.slice("on-".length) }));
  fleet = await Fleet.start({ profile: "lan", guests: promises });
});

afterAll(async () => {
  await fleet?.stop();
});

async function restartSlowly(host: FleetHost, startMs: number): Promise<void> {
  host.daemon("agent").signal("SIGTERM");
  await host.daemon("agent").ended;
  await host.restart("dead-man");
  await host.start("agent", startMs);
}

async function longLeasesReturned(): Promise<void> {
  const isOrdinary = async (host: FleetHost) => {
    const snapshot = await host.snapshot().catch(() => undefined);
    return snapshot !== undefined && snapshot.claims.leaseRemainingMs <= fleet.profile.fenceMs;
  };
  const all = async () => (await Promise.all(fleet.hosts.map(isOrdinary))).every(Boolean);
  await fleet.until("each host has an ordinary lease again", all, { withinMs: slowStartMs + 20_000 });
}

it("pauses no guest when all hosts restart agent and dead-man at once", async () => {
  const incident = await Incident.begin(fleet, "all hosts restarted at once");
  await Promise.all(fleet.hosts.map((host, index) => restartSlowly(host, index * 10_000)));
  await longLeasesReturned();
  incident.fault();
  await incident.finish({ undisturbed: guests });
});

it("pauses no guest during a start of 30 s, and a power cut afterwards fails over at the usual speed", async () => {
  const owner = await fleet.ownerOf("roam");
  const incident = await Incident.begin(fleet, `${owner.name} restarted slowly`);
  await restartSlowly(owner, slowStartMs);
  await longLeasesReturned();
  incident.fault();
  await incident.finish({ undisturbed: guests });
  expect(await fleet.ownerOf("roam")).toBe(owner);

  await owner.restart("agent");
  await longLeasesReturned();
  const ended = await guestsOn(fleet, owner.name);
  const cut = await Incident.begin(fleet, `power cut of ${owner.name} after a restart`);
  cut.fault(await owner.powerCut());
  await cut.finish({ guests: ["roam"], ended });
});
