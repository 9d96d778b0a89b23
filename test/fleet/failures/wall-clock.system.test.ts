/** libfaketime gives each host's agent and dead-man their own wall clock, which jumps while the fleet runs. */
import { readFileSync } from "node:fs";
import { grantMs } from "@berth/claims";
import { expect, it, vi } from "vitest";
import { FakeWallClock, faketimeLibrary } from "../../support/faketime.ts";
import { Fleet } from "../../support/fleet/fleet.ts";
import type { FleetHost } from "../../support/fleet/fleet-host.ts";
import { Incident } from "../../support/fleet/incident.ts";

const guests = [
  { name: "roam", disk: "locked" },
  { name: "site", host: "h1|h2", disk: "unlocked" },
] as const;

async function startDaemons(host: FleetHost, clock: FakeWallClock): Promise<void> {
  for (const [name, value] of Object.entries(clock.environment)) vi.stubEnv(name, value);
  try {
    await host.start("dead-man");
    await host.start("agent");
  } finally {
    vi.unstubAllEnvs();
  }
}

async function offsetMinutes(host: FleetHost): Promise<number> {
  const { wallClockMs } = await host.snapshot();
  return Math.round((wallClockMs - Date.now()) / 60_000) || 0; // avoids -0
}

it("no guest pauses when the hosts' clocks jump by an hour, in the same or in different directions", {
  tags: "faketime",
  timeout: 300_000,
}, async () => {
  using stack = new DisposableStack();
  await using fleet = await Fleet.start({ guests, berth: false });
  const clocks = fleet.hosts.map((host) => ({ host, clock: stack.use(new FakeWallClock()) }));
  for (const { host, clock } of clocks) await startDaemons(host, clock);
  await fleet.settled(fleet.guests, { withinMs: 120_000 });
  const incident = await Incident.begin(fleet, "wall clocks jump by an hour");
  // The dead-man does not report its time, so check that it has loaded libfaketime.
  for (const host of fleet.hosts) {
    expect(readFileSync(`/proc/${host.daemon("dead-man").pid}/maps`, "utf8")).toContain(faketimeLibrary);
  }
  incident.fault();
  const jumps = [
    [60, 60, 60],
    [-60, 60, 0],
    [0, 0, 0],
  ];
  for (const minutes of jumps) {
    for (const [index, { clock }] of clocks.entries()) clock.setOffset((minutes[index] ?? 0) * 60);
    expect(await Promise.all(fleet.hosts.map(offsetMinutes))).toEqual(minutes);
    // Wait long enough for a lease to expire if the jump had stopped its renewal.
    await fleet.pass(grantMs(fleet.profile));
  }
  await incident.finish({ undisturbed: fleet.guests });
});
