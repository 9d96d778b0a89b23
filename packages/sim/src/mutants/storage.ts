import { forEverMs } from "../faults/faults.ts";
import type { DiskSpec } from "../storage/guest-disk.ts";
import type { FleetSpec } from "../world/fleet-spec.ts";
import { anyHost, directedFleet, withVariedTimings } from "./directed-fleet.ts";
import { type Mutant, mutant, withRules } from "./mutant.ts";

const isolationFaults = { kinds: ["partition", "storage-cut", "agent-stop"] as const, storage: true };

const onDisk = (spec: FleetSpec, disk: DiskSpec): FleetSpec => ({
  ...spec,
  guests: spec.guests.map((guest) => ({ ...guest, disk })),
});

/** h1 loses its storage for `storageMs` and, at the same time, its peers for `peersMs`. */
function isolated(disk: DiskSpec, storageMs: number, peersMs: number): readonly FleetSpec[] {
  const storage = { atMs: 20_000, kind: "storage-cut", hosts: [0], forMs: storageMs } as const;
  const peers = { atMs: 20_000, kind: "partition", side: [0], forMs: peersMs } as const;
  return withVariedTimings(onDisk(directedFleet([anyHost, storage, peers]), disk));
}

function switchOutage(disk: DiskSpec): FleetSpec {
  const storage = { atMs: 20_000, kind: "storage-cut", hosts: [0, 1, 2, 3], forMs: 12_000 } as const;
  return onDisk(directedFleet([anyHost, storage, { atMs: 20_000, kind: "outage", forMs: 12_000 }]), disk);
}

/** Every suspend hangs on h1, which then loses its peers. Its storage keeps responding. */
function suspendHangs(peersMs: number): FleetSpec {
  const hang = { atMs: 19_000, kind: "hang", operation: "suspend", host: 0, forMs: peersMs } as const;
  return directedFleet([anyHost, hang, { atMs: 20_000, kind: "partition", side: [0], forMs: peersMs }]);
}

/** The guest cannot shut down without its storage, so h1 destroys it. The storage returns after h2 has started it. */
const releasedWithoutStorage = onDisk(
  directedFleet([
    anyHost,
    { atMs: 20_000, kind: "storage-cut", hosts: [0], forMs: 80_000 },
    { atMs: 21_000, kind: "release", guest: 0, to: 1 },
  ]),
  { kind: "no locks", client: "process" },
);

const freezeMutants: readonly Mutant[] = [
  withRules(
    {
      name: "thaws-without-lease",
      weakens: "a frozen guest is thawed while its host has no lease",
      seeds: 0,
      directed: withVariedTimings(suspendHangs(30_000)),
    },
    { mayThaw: (_leased, owned) => owned },
  ),
  withRules(
    {
      name: "signalled-is-frozen",
      weakens: "a process counts as frozen as soon as the signal was sent",
      seeds: 0,
      directed: Array.from({ length: 80 }, (_, seed) => ({ ...suspendHangs(10_000), seed, tailMs: 15_000 })),
    },
    {
      frozenState: (seen) =>
        seen.kind === "executing" ? { kind: "frozen", storage: "responds", holdsLocks: false } : seen,
    },
  ),
  withRules(
    {
      name: "frozen-keeps-its-locks",
      weakens: "a frozen guest keeps its locks on storage that responds",
      seeds: 0,
      directed: [onDisk(suspendHangs(forEverMs), { kind: "locks", client: "process" })],
    },
    { blocksSuccessor: () => false },
  ),
  withRules(
    {
      name: "kills-while-waiting",
      weakens: "a frozen guest is killed while it waits for NFSv4",
      seeds: 0,
      directed: isolated({ kind: "locks", client: "kernel", clientEnforcesLock: true }, 40_000, 20_000),
    },
    { mayKillFrozen: () => true },
  ),
  withRules(
    {
      name: "never-freezes",
      weakens: "a guest whose suspend does not return is killed",
      seeds: 0,
      directed: [switchOutage({ kind: "fences the old client", client: "process" })],
    },
    { freezes: () => false },
  ),
];

export const storageMutants: readonly Mutant[] = [
  ...freezeMutants,
  withRules(
    {
      name: "keeps-its-locks",
      weakens: "a suspended copy keeps the lock of its disk",
      seeds: 200,
      generatorOptions: isolationFaults,
    },
    { letsGoOfDisks: () => false },
  ),
  withRules(
    {
      name: "paused-is-drained",
      weakens: "a guest that is reported as paused counts as stopped, although it has writes in flight",
      seeds: 400,
      generatorOptions: isolationFaults,
    },
    { isDrained: (_returned, state) => state === "paused", letsGoOfDisks: () => false },
  ),
  withRules(
    {
      name: "connections-live-on",
      weakens: "connections to the storage are not destroyed, neither before a kill nor after it",
      seeds: 400,
      generatorOptions: isolationFaults,
    },
    { seversConnections: () => false },
  ),
  withRules(
    {
      name: "starts-unfenced",
      weakens: "a guest is started before its previous host is fenced from its disk",
      seeds: 400,
      generatorOptions: { ...isolationFaults, profile: "lan" },
    },
    { startsUnfenced: () => true },
  ),
  mutant(
    {
      name: "held-is-failed",
      weakens: "a start that hits another host's lock counts as failed, and the guest is released",
      seeds: 0,
      // The storage revokes a failed host's lock after 14 s. The guest must run soon after that.
      directed: [20_000, 20_500].map((atMs) => {
        const fleet = directedFleet([anyHost, { atMs, kind: "power-loss", host: 0, forMs: forEverMs }]);
        const disk = { kind: "locks", client: "process", leaseMs: 14_000 } as const;
        return { ...fleet, guests: fleet.guests.map((guest) => ({ ...guest, disk })), tailMs: 18_500 };
      }),
    },
    { loop: { heldIsFailed: true } },
  ),
  mutant(
    {
      name: "destroyed-and-writing",
      weakens: "an agent reports a guest as destroyed while the kernel still has its writes in flight",
      seeds: 0,
      directed: withVariedTimings(releasedWithoutStorage),
    },
    { loop: { leavesWrites: true } },
  ),
];
