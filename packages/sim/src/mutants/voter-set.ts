import { generateFleet } from "../seeds/generate-fleet.ts";
import type { FleetSpec, GuestSpec } from "../world/fleet-spec.ts";
import { directedFleet, withVariedTimings } from "./directed-fleet.ts";
import { type Mutant, scenarioMutant, withRules } from "./mutant.ts";

/**
 * The voters change just after a single voter has fenced a host.
 *
 * h5's messages are delayed by 3.6 s, and then h5 and h3 are partitioned from the rest. For h3 the lease of h5 has
 * expired, but not for the other voters. h3's fence is copied to every voter of the new set, while h5 still executes
 * its guests under the lease that the others granted.
 */
const copiedMinorityFence = (changeMs: number): FleetSpec => ({
  seed: 16_132,
  profile: "lan",
  hosts: 5,
  witnesses: 0,
  spares: 1,
  voters: [2, 3, 4],
  guests: [
    guest("web1", [0, 1, 2, 3, 4]),
    guest("web2", [0, 2, 3], { onIsolated: { kind: "pause-then-down", afterMs: 1000 }, runsAlreadyOn: [0] }),
    guest("web3", [0, 1, 2, 3, 4], { onIsolated: { kind: "pause-then-down", afterMs: 1000 } }),
    guest("web4", [0, 1, 2, 3, 4], {
      onIsolated: { kind: "pause-then-down", afterMs: 1000 },
      keep: "newest_epoch",
    }),
    guest("web5", [0, 3], { keep: "newest_epoch" }),
    guest("web6", [0, 1, 2, 3, 4], { keep: "newest_epoch" }),
  ],
  rho: 0.001,
  timing: "adversarial",
  tailMs: 60_393,
  faults: [
    { atMs: 15_850, kind: "policy", guest: 4, wanted: "down" },
    { atMs: 36_633, kind: "delay", host: 4, outMs: 3600, inMs: 0, forMs: 4825 },
    { atMs: 39_830, kind: "partition", side: [0, 1, 3], forMs: 5279 },
    { atMs: changeMs, kind: "replace-voter", out: 3, by: 1 },
  ],
});

function guest(name: string, eligible: readonly number[], change: Partial<GuestSpec> = {}): GuestSpec {
  return {
    name,
    mode: "quorum",
    onIsolated: { kind: "pause" },
    eligible,
    keep: "longest_running",
    memoryMib: 1024,
    runsAlreadyOn: [],
    ...change,
  };
}

/**
 * A voter is replaced, and then the network is down until every host assumes that the change is incomplete. Two of the
 * old voters are in the new set and no longer respond for the old one. Later the replaced voter rejoins; it still has
 * its disk, so no agent restarts.
 */
const outageAfterChange: FleetSpec = {
  seed: 1,
  profile: "lan",
  hosts: 5,
  witnesses: 0,
  spares: 0,
  voters: [1, 2, 3],
  guests: [guest("web1", [0, 1, 2, 3, 4])],
  rho: 0.001,
  timing: "ordinary",
  tailMs: 60_000,
  faults: [
    { atMs: 15_000, kind: "replace-voter", out: 1, by: 4 },
    { atMs: 40_000, kind: "outage", forMs: 15_000 },
    { atMs: 70_000, kind: "replace-voter", out: 2, by: 1 },
  ],
};

/**
 * The voter that performs a change has missed a claim, and the other voters respond slowly. Then the remaining voter
 * that knows the claim is lost, and so is the claim's owner.
 */
const changedByLaggard: FleetSpec = {
  ...directedFleet([
    { atMs: 0, kind: "partition", side: [0], forMs: 15_000 },
    ...[1, 2].map((host) => ({ atMs: 15_500, kind: "delay", host, outMs: 500, inMs: 0, forMs: 8_000 }) as const),
    { atMs: 16_000, kind: "replace-voter", out: 1, by: 4 },
    { atMs: 22_000, kind: "host-lost", host: 2 },
    { atMs: 22_000, kind: "host-lost", host: 3 },
    { atMs: 22_000, kind: "class", guest: 0, hosts: [0] },
  ]),
  voters: [0, 1, 2],
  // An adoption does not wait for the report of the partitioned host, as a first start would.
  guests: [guest("web1", [3], { runsAlreadyOn: [3] })],
};

/**
 * The new voter is partitioned while the registers are copied, and the guest is first claimed meanwhile. Its owner is
 * lost right after the change.
 */
const claimedDuringCopy: FleetSpec = {
  ...directedFleet([
    { atMs: 0, kind: "policy", guest: 0, wanted: "down" },
    { atMs: 14_000, kind: "partition", side: [3], forMs: 6_000 },
    { atMs: 15_000, kind: "replace-voter", out: 0, by: 3 },
    { atMs: 15_500, kind: "policy", guest: 0, wanted: "running" },
    { atMs: 19_900, kind: "host-lost", host: 1 },
    { atMs: 30_000, kind: "class", guest: 0, hosts: [2] },
  ]),
  voters: [0],
  guests: [guest("web1", [1])],
};

/** The only old voter runs the guest. It is cut off after its last page and never learns that the change is done. */
const partitionedWhenSealed: FleetSpec = {
  ...directedFleet([
    { atMs: 10_000, kind: "class", guest: 0, hosts: [1, 2] },
    { atMs: 14_000, kind: "delay", host: 1, outMs: 400, inMs: 0, forMs: 4_000 },
    { atMs: 15_000, kind: "replace-voter", out: 1, by: 2 },
    { atMs: 16_850, kind: "deaf", host: 1, forMs: 20_000 },
    { atMs: 17_300, kind: "mute", host: 1, forMs: 20_000 },
  ]),
  voters: [1],
  guests: [guest("web1", [1])],
};

/**
 * The host that resets the quorum has missed high ballots that the other surviving voter has accepted. The new set
 * chooses a value without that voter, and later needs it for a majority.
 */
const resetByLaggard: FleetSpec = {
  ...directedFleet([
    { atMs: 8_000, kind: "partition", side: [0], forMs: 32_000 },
    ...[3, 2, 3, 2].map((to, at) => ({ atMs: 10_000 + 7_000 * at, kind: "class", guest: 0, hosts: [to] }) as const),
    ...[2, 3, 4].map((host) => ({ atMs: 39_000, kind: "host-lost", host }) as const),
    { atMs: 45_000, kind: "reset-quorum", host: 0, voters: [0, 1, 5], dead: [2, 3, 4] },
    { atMs: 60_000, kind: "partition", side: [1], forMs: 15_000 },
    { atMs: 61_000, kind: "class", guest: 0, hosts: [6] },
    { atMs: 75_000, kind: "host-lost", host: 5 },
  ]),
  hosts: 7,
  voters: [0, 1, 2, 3, 4],
  guests: [guest("web1", [2, 3])],
  tailMs: 90_000,
};

export const voterSetMutants: readonly Mutant[] = [
  withRules(
    {
      name: "copied-fence-stands-at-once",
      weakens: "a fence that was copied to a new voter set takes effect before the quarantine ends",
      seeds: 0,
      directed: [43_820, 43_900, 44_080, 44_740, 44_840, 44_940].map(copiedMinorityFence),
    },
    { fenceStands: () => true },
  ),
  withRules(
    {
      name: "sealed-answers",
      weakens: "a sealed voter keeps granting and accepting",
      seeds: 0,
      directed: withVariedTimings(partitionedWhenSealed),
    },
    { answersWhenSealed: () => true },
  ),
  withRules(
    {
      name: "copy-from-one",
      weakens: "the copy for a new voter set is taken from one sealed voter, not from a majority",
      seeds: 0,
      // The seed chooses the host that performs the change, which must be the one that has missed the claim.
      directed: Array.from({ length: 16 }, (_, index) => ({ ...changedByLaggard, seed: index + 1 })),
    },
    { copiesFrom: (_voters, complete) => complete.length > 0 },
  ),
  withRules(
    {
      name: "copy-misses-changes",
      weakens: "registers that change between the baseline and the seal are not copied to the new voters",
      seeds: 0,
      directed: withVariedTimings(claimedDuringCopy),
    },
    { changedSinceBaseline: () => false },
  ),
  withRules(
    {
      name: "completes-for-ever",
      weakens: "a host keeps trying to complete a change of voters although the new set grants it a lease",
      seeds: 0,
      directed: [outageAfterChange],
    },
    { needsCompleting: () => true },
  ),
  withRules(
    {
      name: "reset-fences-the-dead-only",
      weakens: "reset-quorum lets the surviving hosts continue under claims that the resetting host may not know",
      seeds: 0,
      directed: [generateFleet(1387, { rare: true }), generateFleet(1740, { rare: true })],
    },
    { fencesAtReset: (isDead) => isDead },
  ),
  withRules(
    {
      name: "reset-keeps-ballots",
      weakens: "a value accepted under the lost majority outranks the value that the new voter set chooses",
      seeds: 0,
      directed: withVariedTimings(resetByLaggard),
    },
    { ballotFloor: () => 0 },
  ),
  scenarioMutant(
    "reset-keeps-epochs",
    "a claim that a reset has lost outranks the claims and records that follow the reset",
    { epochFloor: () => 0 },
    "reset-and-a-lost-owner-returns",
  ),
  scenarioMutant(
    "reset-forgets-known-run",
    "after a reset, a guest starts from an older record than that of a run which its new owner has heard of",
    { requiresLostRun: () => false },
    "reset-loses-a-known-run",
  ),
  scenarioMutant(
    "second-reset-fences-too-low",
    "a reset on a voter of an earlier configuration spares the incarnations that a reset since has begun",
    { boundsIncarnations: () => true },
    "reset-twice",
  ),
];
