import { expect, test } from "vitest";
import type { Fault } from "../../src/faults/faults.ts";
import { fencedDisk, kernelsDisk } from "../../src/mutants/directed-fleet.ts";
import { fleetWithStoreProbes, storageCut } from "../../src/mutants/lost-store.ts";
import { runFleet } from "../../src/seeds/run-fleet.ts";
import type { FleetSpec, GuestSpec } from "../../src/world/fleet-spec.ts";
import { World } from "../../src/world/world.ts";

const ownerCut = storageCut([0], 60_000);
const others = [1, 2, 3];
const withGuest = (spec: FleetSpec, change: Partial<GuestSpec>): FleetSpec => ({
  ...spec,
  guests: spec.guests.map((guest) => ({ ...guest, ...change })),
});

/** Returns where the guest executes shortly before h1 regains its storage, and the problem that h1 reports. */
function outcome(spec: FleetSpec, atMs = 75_000) {
  expect(runFleet(spec).violation).toBeUndefined();
  const world = new World(spec);
  world.runUntil(atMs);
  const h1 = world.machineAt(0);
  const hosts = world.oracle.executions.copiesOf("web1").map(({ node }) => world.machineAt(node).name);
  return { hosts: hosts.join(), trouble: h1.agent?.core.view(h1.now()).guests[0]?.trouble, world };
}

test.each<[string, FleetSpec]>([
  ["QEMU is the storage client", fleetWithStoreProbes(ownerCut)],
  ["the kernel is the storage client and a disk fence is configured", fencedDisk(fleetWithStoreProbes(ownerCut))],
  [
    "the storage's locks refuse late writes",
    withGuest(fleetWithStoreProbes(ownerCut), { disk: { kind: "locks", client: "kernel", clientEnforcesLock: true } }),
  ],
])("a guest fails over from a host that has lost its storage if %s", (_, spec) => {
  expect(outcome(spec).hosts).toMatch(/^h[23]$/);
});

test("a process blocked in the kernel stays frozen while the guest runs elsewhere, and ends when the storage is back", () => {
  const { world } = outcome(fencedDisk(fleetWithStoreProbes(ownerCut)));
  const { processes } = world.machineAt(0).hypervisor;
  expect(processes.get("web1")).toMatchObject({ isFrozen: true, isDying: false });
  world.runUntil(83_000);
  expect(processes.has("web1")).toBe(false);
});

test("a guest fails over to the only host that reaches the storage", () => {
  for (const [cut, left] of [
    [1, "h3"],
    [2, "h2"],
  ] as const)
    expect(outcome(fleetWithStoreProbes(storageCut([0, cut], 60_000))).hosts).toBe(left);
});

const flapping = [0, 1, 2].map((n): Fault => ({ ...storageCut(others, 12_000), atMs: 24_000 + 20_000 * n }));
const hold: Fault = { atMs: 15_000, kind: "hold", host: 0, subject: "guest/web1", forMs: 90_000 };

test.each<[string, FleetSpec]>([
  ["no other host is known to reach", fleetWithStoreProbes(ownerCut, storageCut(others, 60_000))],
  ["no fence stops them", kernelsDisk(fleetWithStoreProbes(ownerCut))],
  ["it is held", fleetWithStoreProbes(hold, ownerCut)],
  ["gossip mode", withGuest(fleetWithStoreProbes(ownerCut), { mode: "gossip" })],
  ["no host that reaches its storage can take it", { ...fleetWithStoreProbes(), faults: [ownerCut] }],
  ["once another host has reached|no other host is known", fleetWithStoreProbes(ownerCut, ...flapping)],
])("a guest stays on a host without storage, which reports: %s", (reason, spec) => {
  const { hosts, trouble } = outcome(spec);
  expect(hosts).toBe("h1");
  expect(trouble).toMatch(new RegExp(reason));
});

test("a guest does not fail over if fencing its disk requires an operator", () => {
  const world = new World(fencedDisk(fleetWithStoreProbes(ownerCut)));
  world.runUntil(20_000);
  const agent = world.machineAt(0).agent as NonNullable<ReturnType<World["machineAt"]>["agent"]>;
  const handle = agent.handle.bind(agent);
  agent.handle = (event) =>
    handle(
      event.kind === "stores" && event.users !== undefined
        ? { ...event, users: event.users.map((user) => ({ ...user, needsOperator: true })) }
        : event,
    );
  world.runUntil(75_000);
  expect(world.oracle.executions.copiesOf("web1").map(({ node }) => node)).toEqual([0]);
  expect(agent.core.view(agent.machine.now()).guests[0]?.trouble).toContain("disk_fence is wait");
});

test("a fleet-wide storage outage causes no failover, even if it ends later on the owner", () => {
  const { hosts, trouble, world } = outcome(
    fleetWithStoreProbes(storageCut([0], 50_000), storageCut(others, 40_000)),
    100_000,
  );
  expect({ hosts, trouble }).toEqual({ hosts: "h1", trouble: undefined });
  expect(world.oracle.outages.causes).toEqual({});
});
