import { expect, test } from "vitest";
import type { Fault } from "../../src/faults/faults.ts";
import { fencedDisk, kernelsDisk } from "../../src/mutants/directed-fleet.ts";
import { probedStory, storageCut } from "../../src/mutants/lost-store.ts";
import { runFleet } from "../../src/seeds/run-fleet.ts";
import type { FleetSpec, GuestSpec } from "../../src/world/fleet-spec.ts";
import { World } from "../../src/world/world.ts";

const ownerCut = storageCut([0], 60_000);
const others = [1, 2, 3];
const withGuest = (spec: FleetSpec, change: Partial<GuestSpec>): FleetSpec => ({
  ...spec,
  guests: spec.guests.map((guest) => ({ ...guest, ...change })),
});

/** Where the guest executes shortly before h1 has its storage back, and what h1 says of it. The whole run must be free of violations. */
function outcome(spec: FleetSpec, atMs = 75_000) {
  expect(runFleet(spec).violation).toBeUndefined();
  const world = new World(spec);
  world.runUntil(atMs);
  const h1 = world.machineAt(0);
  const hosts = world.oracle.executions.copiesOf("web1").map(({ node }) => world.machineAt(node).name);
  return { hosts: hosts.join(), trouble: h1.agent?.core.view(h1.now()).guests[0]?.trouble, world };
}

test.each<[string, FleetSpec]>([
  ["QEMU is the storage's client", probedStory(ownerCut)],
  ["the kernel is, and a fence is configured", fencedDisk(probedStory(ownerCut))],
  [
    "the storage's locks refuse late writes",
    withGuest(probedStory(ownerCut), { disk: { kind: "locks", client: "kernel", clientEnforcesLock: true } }),
  ],
])("a guest fails over from a host that has lost its storage where %s", (_, spec) => {
  expect(outcome(spec).hosts).toMatch(/^h[23]$/);
});

test("a process that waits in the kernel stays frozen while the guest runs elsewhere, and ends when the storage is back", () => {
  const { world } = outcome(fencedDisk(probedStory(ownerCut)));
  const { processes } = world.machineAt(0).hypervisor;
  expect(processes.get("web1")).toMatchObject({ isFrozen: true, isDying: false });
  world.runUntil(83_000);
  expect(processes.has("web1")).toBe(false);
});

test("it goes to the one host that reaches the storage", () => {
  for (const [cut, left] of [
    [1, "h3"],
    [2, "h2"],
  ] as const)
    expect(outcome(probedStory(storageCut([0, cut], 60_000))).hosts).toBe(left);
});

const flapping = [0, 1, 2].map((n): Fault => ({ ...storageCut(others, 12_000), atMs: 24_000 + 20_000 * n }));
const hold: Fault = { atMs: 15_000, kind: "hold", host: 0, subject: "guest/web1", forMs: 90_000 };

test.each<[string, FleetSpec]>([
  ["no other host is known to reach", probedStory(ownerCut, storageCut(others, 60_000))],
  ["no fence stops them", kernelsDisk(probedStory(ownerCut))],
  ["it is held", probedStory(hold, ownerCut)],
  ["gossip mode", withGuest(probedStory(ownerCut), { mode: "gossip" })],
  ["no host that reaches its storage can take it", { ...probedStory(), faults: [ownerCut] }],
  ["once another host has reached|no other host is known", probedStory(ownerCut, ...flapping)],
])("it stays, and its host says: %s", (reason, spec) => {
  const { hosts, trouble } = outcome(spec);
  expect(hosts).toBe("h1");
  expect(trouble).toMatch(new RegExp(reason));
});

test("it stays if the fleet's fence devices leave its disk to an operator", () => {
  const world = new World(fencedDisk(probedStory(ownerCut)));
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

test("an outage that ends later on the owner moves nothing", () => {
  const { hosts, trouble, world } = outcome(probedStory(storageCut([0], 50_000), storageCut(others, 40_000)), 100_000);
  expect({ hosts, trouble }).toEqual({ hosts: "h1", trouble: undefined });
  expect(world.oracle.outages.causes).toEqual({});
});
