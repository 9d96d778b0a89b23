/** A guest fails over from a partitioned host, and its fence expires the locks of a pinned neighbor. */
import { expect, test } from "vitest";
import type { Fault } from "../../src/faults/faults.ts";
import { runIfPinned } from "../../src/faults/pins.ts";
import { anyHost, directedFleet, withVariedTimings } from "../../src/mutants/directed-fleet.ts";
import { endOfRun } from "../../src/seeds/generate-fleet.ts";
import type { FleetSpec } from "../../src/world/fleet-spec.ts";
import { World } from "../../src/world/world.ts";

const locked = { kind: "locks", client: "kernel" } as const;
const partition = (forMs: number): Fault => ({ atMs: 30_000, kind: "partition", side: [0], forMs });

/** `web1` may fail over. `hit` shares its kind of storage, and `spared` does not. */
function fleet(faults: readonly Fault[]): FleetSpec {
  const spec = directedFleet([anyHost, ...faults]);
  const guests = spec.guests.flatMap((guest) => [
    { ...guest, disk: locked, fencesDisk: true },
    { ...guest, name: "hit", disk: locked, onIsolated: runIfPinned },
    { ...guest, name: "spared", onIsolated: runIfPinned },
  ]);
  return { ...spec, guests, fenceExpiresLocks: true, tailMs: 120_000 };
}

/** Returns what has become of each pinned guest's first process, and whether the guest writes in the end. */
function outcome(spec: FleetSpec) {
  const world = new World(spec);
  const { hypervisor, storage } = world.machineAt(0);
  world.runUntil(29_000);
  const first = new Map(hypervisor.processes);
  world.runUntil(endOfRun(spec));
  expect(world.oracle.violations).toEqual([]);
  const fate = (guest: string) => {
    const process = hypervisor.processes.get(guest);
    if (process === undefined || process.paused || storage.isRevoked(process)) return "does not write";
    return process === first.get(guest) ? "continues" : "restarted";
  };
  return { hit: fate("hit"), spared: fate("spared") };
}

test.each<[string, readonly Fault[]]>([
  ["a short partition", [partition(12_000)]],
  ["a long partition", [partition(120_000)]],
  ["two partitions", [partition(20_000), { ...partition(60_000), atMs: 65_000 }]],
])("after %s, only the pinned guest whose writes the fence has broken is restarted", (_, faults) => {
  for (const spec of withVariedTimings(fleet(faults)))
    expect(outcome(spec)).toEqual({ hit: "restarted", spared: "continues" });
});

test("a fence that affects only the guest that fails over restarts no pinned guest", () => {
  const spec = fleet([partition(60_000)]);
  const guests = spec.guests.map(({ disk, ...guest }) => (guest.name === "web1" && disk ? { ...guest, disk } : guest));
  expect(outcome({ ...spec, guests })).toEqual({ hit: "continues", spared: "continues" });
});

test("a guest that policy moves while its writes are broken does not start on the other host", () => {
  const moves: Fault = { atMs: 45_000, kind: "class", guest: 1, hosts: [1] };
  const world = new World(fleet([partition(120_000), moves]));
  world.runUntil(140_000);
  expect(world.machineAt(1).hypervisor.processes.has("hit")).toBe(false);
  world.runUntil(300_000);
  expect(world.oracle.violations).toEqual([]);
  expect(world.oracle.executions.copiesOf("hit").map(({ node }) => node)).toEqual([1]);
});
