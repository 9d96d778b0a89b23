import { productionRules, type Rules } from "@berth/claims/testing";
import { type Fault, forEverMs } from "../faults/faults.ts";
import type { LoopFlaws } from "../host/builds.ts";
import type { MirrorSpec } from "../replicas/mirror.ts";
import type { FleetSpec } from "../world/fleet-spec.ts";
import { directedFleet } from "./directed-fleet.ts";
import { buildsWith, type Mutant, mutant } from "./mutant.ts";

/** The guest starts on h1 and has its other replica on h2. By default both detect a link failure within 100 ms. */
export function mirrored(faults: readonly Fault[], mirror: Partial<MirrorSpec> = {}): FleetSpec {
  const fleet = directedFleet([{ atMs: 10_000, kind: "class", guest: 0, hosts: [0, 1] }, ...faults]);
  const more = {
    data: { storage: "shared", firmware: false },
    replicas: { nodes: [0, 1], noticeMs: [100, 100], ...mirror },
    promise: { movable: true },
  } as const;
  return { ...fleet, guests: fleet.guests.map((guest) => ({ ...guest, ...more })), tailMs: 40_000 };
}

const cut = (atMs: number, forMs = forEverMs): Fault => ({ atMs, kind: "link-cut", guest: 0, forMs });
const lost = (atMs: number, host = 0): Fault => ({ atMs, kind: "power-loss", host, forMs: forEverMs });
const policy = (atMs: number, wanted: "running" | "down"): Fault => ({ atMs, kind: "policy", guest: 0, wanted });
const allowed = (atMs: number, ...hosts: number[]): Fault => ({ atMs, kind: "class", guest: 0, hosts });
const dropped = (atMs: number, to: number): Fault => ({ atMs, kind: "one-way", from: 0, to, forMs: forEverMs });
const moveToPeer: Fault = { atMs: 20_000, kind: "move", guest: 0, to: 1 };
const peerIsSlow: Partial<MirrorSpec> = { noticeMs: [100, 60_000] };

function weakened(
  name: string,
  weakens: string,
  directed: readonly FleetSpec[],
  rules: Partial<Rules["replicas"]>,
  loop: LoopFlaws = {},
): Mutant {
  const builds = buildsWith({ replicas: { ...productionRules.replicas, ...rules } });
  return mutant({ name, weakens, seeds: 0, directed }, { builds, loop });
}

/** The rule under test: no write is acknowledged without the peer until a majority has marked its replica stale. */
export const replicaMutants: readonly Mutant[] = [
  weakened(
    "handler-answers-early",
    "the fence-peer handler returns before a majority has the stale mark",
    [mirrored([{ atMs: 20_000, kind: "mute", host: 0, forMs: forEverMs }, cut(20_000), lost(23_000)])],
    { answersHandler: () => true },
  ),
  weakened(
    "stale-replica-starts",
    "a guest starts on a replica that is marked stale",
    [mirrored([cut(20_000), lost(25_000)])],
    {
      mayStart: () => true,
    },
  ),
  weakened(
    "clears-before-resync",
    "the stale mark is cleared although no resync has finished",
    [mirrored([cut(20_000), lost(26_000)])],
    {},
    { clearsEarly: true },
  ),
  weakened(
    "clears-from-old-observation",
    "an observation from before the stale mark clears it",
    [mirrored([cut(21_000), lost(24_500)])],
    {},
    { readsOldReplicaState: true },
  ),
  weakened(
    "marks-without-claim",
    "a host that does not own the guest marks its own replica as the current one",
    // The link fails during a migration, so the fence-peer handlers of both hosts run.
    [
      mirrored(
        [moveToPeer, { atMs: 21_400, kind: "one-way", from: 1, to: 0, forMs: forEverMs }, cut(21_500), lost(24_000)],
        { noticeMs: [600, 100] },
      ),
    ],
    { mayRecord: () => true },
    { marksUnclaimed: true },
  ),
  weakened(
    "discards-current-replica",
    "after a split brain the current replica is discarded",
    [
      mirrored([
        { atMs: 20_000, kind: "partition", side: [0], forMs: 20_000 },
        cut(20_000, 40_000),
        policy(35_000, "down"),
      ]),
    ],
    { discards: (isStale) => !isStale },
  ),
  weakened(
    "earlier-mark-counts",
    "a stale mark from an earlier claim lets the guest write",
    // h1 releases the guest while h2's replica is marked stale. h2 clears the mark in a record that no host receives,
    // and h1's messages are lost once it has started the guest again.
    [
      mirrored([
        ...[cut(15_000, 12_000), allowed(16_000), allowed(40_000, 1)],
        { atMs: 19_000, kind: "power-loss", host: 0, forMs: 1_000 },
        { atMs: 39_000, kind: "slow-disk", host: 1, slowMs: 2_000, forMs: 10_000 },
        { atMs: 46_000, kind: "mute", host: 1, forMs: 34_000 },
        ...[cut(52_000), allowed(52_000, 0, 1)],
        { atMs: 50_000, kind: "hang", host: 0, operation: "start", forMs: 6_500 },
        { atMs: 56_400, kind: "mute", host: 0, forMs: forEverMs },
        lost(58_500),
      ]),
    ],
    { isOwnMark: () => true },
    // Otherwise the claim's first record renews the mark before the handler runs.
    { recordsClaimLate: true },
  ),
  weakened(
    "failed-disk-unmarked",
    "a replica whose disk fails while it is connected is not marked",
    [
      mirrored([
        { atMs: 20_000, kind: "replica-fails", guest: 0, host: 1, forMs: 8_000, keepsMetadata: true },
        lost(26_000),
      ]),
    ],
    { marksObserved: () => false },
  ),
  weakened(
    "replicas-survive-reset",
    "a record's replica state is still trusted after reset-quorum",
    [
      mirrored([
        ...[dropped(19_900, 1), cut(20_000)],
        ...[0, 2, 3].map((host): Fault => ({ atMs: 24_000, kind: "host-lost", host })),
        { atMs: 28_000, kind: "reset-quorum", host: 1, voters: [1], dead: [0, 2, 3] },
      ]),
    ],
    { survivesReset: () => true },
  ),
  weakened(
    "replicas-without-version",
    "a record's replica state is trusted although an earlier release has dropped its version",
    // h1 and h3 confirm a stale mark whose record reaches no other host. h3 then claims the guest and cannot start it.
    [
      {
        ...mirrored(
          [
            allowed(31_000, 0, 2),
            ...[1, 3].map((to) => dropped(34_900, to)),
            cut(35_000),
            lost(37_000),
            allowed(46_000, 1),
          ],
          { oldReleaseOn: 2 },
        ),
        voters: [0, 1, 2],
      },
    ],
    { trustsWithoutVersion: () => true },
  ),
  weakened(
    "migrates-after-mark",
    "a migration continues after the source has marked the destination's replica as stale",
    [mirrored([moveToPeer, cut(21_500)], peerIsSlow)],
    { migrates: () => true },
  ),
  weakened(
    "trusts-secondary",
    "a secondary that has not noticed its dead link counts as in sync",
    [mirrored([cut(20_000), lost(22_000)], peerIsSlow)],
    {},
    { trustsSecondary: true },
  ),
];
