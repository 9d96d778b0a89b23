import type { Fault } from "../faults/faults.ts";
import { storeFailoverMs } from "../faults/lost-stores.ts";
import type { FleetSpec } from "../world/fleet-spec.ts";
import { anyHost, directedFleet, fencedDisk, kernelsDisk } from "./directed-fleet.ts";
import { type Mutant, withRules } from "./mutant.ts";

export function fleetWithStoreProbes(...faults: readonly Fault[]): FleetSpec {
  return { ...directedFleet([anyHost, ...faults]), settings: { storeFailoverMs } };
}

export function storageCut(hosts: readonly number[], forMs: number): Fault {
  return { atMs: 20_000, kind: "storage-cut", hosts, forMs };
}

const ownerCut = storageCut([0], 60_000);
const others = [1, 2, 3];
const directed = (name: string, weakens: string, ...fleets: FleetSpec[]) => ({
  name,
  weakens,
  seeds: 0,
  directed: fleets,
});

export const lostStoreMutants: readonly Mutant[] = [
  withRules(
    directed(
      "probe-moves-working-guest",
      "a guest whose I/O succeeds fails over because its host's probe fails",
      fleetWithStoreProbes({ atMs: 20_000, kind: "storage-cut", hosts: [0], forMs: 60_000, probesOnly: true }),
    ),
    { stalledMs: () => Number.POSITIVE_INFINITY },
  ),
  withRules(
    directed(
      "leaves-at-first-answer",
      "a guest fails over as soon as another host recovers from a storage outage",
      fleetWithStoreProbes(storageCut([0], 44_000), storageCut(others, 40_000)),
    ),
    { leavesLostStore: (overlapMs) => overlapMs !== undefined },
  ),
  withRules(
    directed(
      "late-report-is-fresh",
      "a delayed report of working storage moves a guest during an outage of all hosts",
      {
        ...fleetWithStoreProbes(
          { atMs: 60_000, kind: "delay", host: 1, outMs: 25_000, inMs: 0, forMs: 100_000 },
          { ...storageCut([0, ...others], 40_000), atMs: 100_000 },
        ),
        profile: "wan",
      },
    ),
    { storeReportDelayMs: () => 0 },
  ),
  withRules(
    directed(
      "leaves-for-no-host",
      "a guest is released although no host reaches its storage",
      fleetWithStoreProbes(ownerCut, storageCut(others, 60_000)),
    ),
    { leavesLostStore: () => true },
  ),
  withRules(
    directed(
      "leaves-writes-behind",
      "a guest fails over with writes in flight that nothing fences",
      kernelsDisk(fleetWithStoreProbes(ownerCut)),
    ),
    { outrunsLateWrites: () => true },
  ),
  withRules(
    directed(
      "lost-store-is-orderly",
      "the next owner does not fence a host that has lost its storage",
      fencedDisk(fleetWithStoreProbes(ownerCut)),
    ),
    { releasesUnfenced: () => false },
  ),
  withRules(
    directed(
      "released-before-frozen",
      "a guest that lost its storage is released before the dead-man has confirmed the freeze",
      fleetWithStoreProbes(
        ownerCut,
        { atMs: 30_000, kind: "deadman-stop", host: 0, forMs: 40_000 },
        { atMs: 30_000, kind: "hang", operation: "suspend", host: 0, forMs: 40_000 },
      ),
    ),
    { awaitsFreeze: () => false },
  ),
];
