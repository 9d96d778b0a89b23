import { afterAll, beforeAll, expect, it, vi } from "vitest";
import { Fleet } from "../../support/fleet/fleet.ts";
import type { FleetHost } from "../../support/fleet/fleet-host.ts";
import { Incident } from "../../support/fleet/incident.ts";
import { nowMs } from "../../support/fleet/recorder.ts";

vi.setConfig({ testTimeout: 300_000, hookTimeout: 300_000 });

let fleet: Fleet;

beforeAll(async () => {
  fleet = await Fleet.start({ profile: "lan", guests: [{ name: "web", disk: "unlocked" }] });
});

afterAll(() => fleet?.stop());

async function begin(title: string) {
  const incident = await Incident.begin(fleet, title);
  const owner = await fleet.ownerOf("web");
  return { incident, owner, others: fleet.hosts.filter((host) => host !== owner) };
}

async function runsForTwoLeases({ name }: FleetHost): Promise<void> {
  const untilMs = nowMs() + 2 * fleet.profile.fenceMs;
  await fleet.until(
    `web runs on ${name} for two leases`,
    ({ spans }) => spans.some(({ host, toMs }) => host === name && toMs > untilMs),
    { withinMs: 30_000 },
  );
}

it("a guest keeps running while all agents are down, and while its own returns last", async () => {
  const { incident, owner, others } = await begin("all agents killed");
  await Promise.all(fleet.hosts.map((host) => host.daemon("agent").kill()));
  await runsForTwoLeases(owner);
  await Promise.all(others.map((host) => host.start("agent")));
  const extended = async () => (await others[0]?.snapshot())?.claims.extendedLeases;
  const onStandby = expect.objectContaining({ host: owner.name, isStandby: true });
  await expect.poll(extended, { timeout: 60_000, interval: 500 }).toContainEqual(onStandby);
  await runsForTwoLeases(owner);
  await owner.start("agent");
  await incident.finish({ on: [owner.name], undisturbed: ["web"], withinMs: 200_000 });
});

it("a guest keeps running while its agent crashes at every stage of its start", async () => {
  const { incident, owner } = await begin("crash loop");
  for (let livesMs = 100; livesMs < 4_000; livesMs *= 1.3) {
    await owner.daemon("agent").kill();
    await owner.start("agent");
    await fleet.pass(livesMs);
  }
  await incident.finish({ on: [owner.name], undisturbed: ["web"], withinMs: 200_000 });
});

it.each(["loses its network", "has a guest that crashes"])(
  "a host without an agent fails over if it %s",
  async (what) => {
    const { incident, owner, others } = await begin(`the host of a standby ${what}`);
    const on = others.map(({ name }) => name);
    await owner.daemon("agent").kill();
    await runsForTwoLeases(owner);
    if (what === "loses its network") await fleet.partition([owner.name], on);
    else await owner.signalGuest("web", "KILL");
    incident.fault();
    await fleet.until("web runs elsewhere", ({ spans }) => spans.some(({ host, open }) => open && on.includes(host)), {
      withinMs: 60_000,
    });
    await fleet.heal();
    await owner.start("agent");
    await incident.finish({ on, ended: [`web on ${owner.name}`], withinMs: 120_000 });
  },
);

it.each([
  ["throws", 'throw new TypeError("a bug")'],
  ["is stuck", "Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0)"],
])("an agent whose main thread %s exits, and its guest keeps running", async (what, code) => {
  const owner = await fleet.ownerOf("web");
  const handler = encodeURIComponent(`process.on("SIGUSR2", () => { ${code} })`);
  vi.stubEnv("NODE_OPTIONS", `--import=data:text/javascript,${handler}`);
  await owner.restart("agent").finally(() => vi.unstubAllEnvs());
  const { incident } = await begin(`the agent ${what}`);
  // The long lease of the restart would hide a missing standby.
  const remainingMs = async () => (await owner.snapshot()).claims.leaseRemainingMs;
  await expect.poll(remainingMs, { timeout: 90_000, interval: 500 }).toBeLessThanOrEqual(fleet.profile.fenceMs);
  process.kill(owner.daemon("agent").pid, "SIGUSR2");
  await owner.daemon("agent").ended;
  expect(owner.daemon("agent").log()).toContain(what === "throws" ? "a bug" : "AGENT_STUCK");
  await runsForTwoLeases(owner);
  await owner.start("agent");
  await incident.finish({ on: [owner.name], undisturbed: ["web"], withinMs: 250_000 });
});
