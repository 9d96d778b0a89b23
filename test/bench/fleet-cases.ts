/** Each case yields its cumulative results after every measurement, so that they survive a failure or a timeout. */
import type { GuestDisk } from "../support/fleet/fleet-policy.ts";
import { installReleasedCheckout, releases } from "../support/released-checkout.ts";
import type { Target } from "./figures.ts";
import { claimMs, measureClaims } from "./fleet-claim.ts";
import { compareFailover, measureDuplicate, measureFailover, measureIsolation } from "./fleet-failover.ts";
import { type FleetFigure, median } from "./fleet-figures.ts";
import { type IdleCase, type IdleCost, measureGrowth, measureIdle, measureStatusRequests } from "./fleet-idle.ts";
import { install, type Peer, peers } from "./fleet-peers.ts";

/** The cumulative results of a case. Passed between processes as JSON. */
export interface CaseResult {
  readonly figures?: readonly FleetFigure[];
  readonly costs?: readonly IdleCost[];
  readonly targets?: readonly Target[];
}

export interface CaseInit {
  readonly directory: string;
  readonly quick: boolean;
}

export interface FleetCase {
  /** The value for `--case`. */
  readonly name: string;
  /** Timeout of the case, about three times its duration on two idle cores. */
  readonly limitSeconds: number;
  readonly measure: (init: CaseInit) => AsyncGenerator<CaseResult>;
}

/** The fleet size to which the idle cost targets apply. */
export const targetSize: IdleCase = { peers: 10, guests: 1000 };

const idleSizes: readonly (IdleCase & Pick<FleetCase, "limitSeconds">)[] = [
  { ...targetSize, limitSeconds: 300 },
  { peers: 3, guests: 10, limitSeconds: 150 },
  { peers: 3, guests: 1000, limitSeconds: 240 },
  { peers: 10, guests: 10, limitSeconds: 180 },
  { peers: 30, guests: 10, limitSeconds: 300 },
  { peers: 30, guests: 1000, limitSeconds: 600 },
];

/** The default cases. Those with a target come first, because later ones are skipped when time runs out. */
export const fleetCases: readonly FleetCase[] = [
  { name: "claim", limitSeconds: 90, measure: claimCase },
  { name: "duplicate", limitSeconds: 240, measure: duplicateCase },
  failoverCase("lan"),
  failoverCase("fast"),
  { name: "failover-release", limitSeconds: 600, measure: (init) => releaseCase(init, releases.latest) },
  { name: "failover-records", limitSeconds: 600, measure: (init) => releaseCase(init, releases.stopTable, "locked") },
  { name: "isolated", limitSeconds: 300, measure: isolationCase },
  ...idleSizes.slice(0, 1).map(idleCase),
  sizedCase("growth", 31, 1000, measureGrowth),
  ...peers.map(peerCase),
  ...idleSizes.slice(1).map(idleCase),
];

/** Cases that run only if `--case` names them. */
export const longCases: readonly FleetCase[] = [
  sizedCase("status", 3, 200, measureStatusRequests),
  sizedCase("status", 50, 2000, measureStatusRequests),
  sizedCase("growth", 10, 1000, measureGrowth),
  sizedCase("growth", 60, 1000, measureGrowth),
];

function sizedCase(name: string, hosts: number, guests: number, targetsOf: typeof measureGrowth): FleetCase {
  return {
    name: `${name}-${hosts}-${guests}`,
    limitSeconds: 1200,
    async *measure({ directory: folder }) {
      yield { targets: await targetsOf(folder, { peers: hosts - 1, guests }) };
    },
  };
}

async function* claimCase({ directory: folder, quick }: CaseInit): AsyncGenerator<CaseResult> {
  const ms = claimMs(await measureClaims(folder, quick ? 50 : 300));
  yield {
    figures: [{ group: "claim", program: "berth, a claim", ms }],
    targets: [{ what: "claim durable at a majority, p50", limit: 7, seen: median(ms), unit: "ms" }],
  };
}

async function* duplicateCase({ quick }: CaseInit): AsyncGenerator<CaseResult> {
  for await (const ms of measureDuplicate("lan", quick ? 2 : 7)) {
    yield {
      figures: [{ group: "duplicate", program: "berth, gossip mode", ms }],
      targets: [{ what: "heal to one copy, slowest", limit: 2, seen: Math.max(...ms) / 1000, unit: "s" }],
    };
  }
}

/** The most that the disk lock of the partitioned host's paused copy may add to a failover. */
const diskCostMs = 2_000;

async function* isolationCase({ quick }: CaseInit): AsyncGenerator<CaseResult> {
  for await (const { withDisk, without } of measureIsolation("lan", quick ? 1 : 5)) {
    const costs = (median(withDisk) - median(without)) / 1000;
    yield {
      figures: [
        { group: "isolated", program: "berth, guest with a shared disk", ms: withDisk },
        { group: "isolated", program: "berth, guest without a disk", ms: without },
      ],
      targets: [{ what: "failover delay caused by a shared disk", limit: diskCostMs / 1000, seen: costs, unit: "s" }],
    };
  }
}

/**
 * Target time from a power cut until the guest may start. On average this is the lease that a voter grants (`grantMs`),
 * minus half a renewal period, plus fencing and claiming. The start itself is excluded, because it depends on the
 * hypervisor and the machine.
 */
const targetSeconds = { lan: 5.1, fast: 3 } as const;

function failoverCase(profile: "lan" | "fast"): FleetCase {
  return {
    name: `failover-${profile}`,
    limitSeconds: 240,
    async *measure({ quick }) {
      for await (const { takeovers, overlapMs, startsAlone } of measureFailover(profile, quick ? 1 : 5)) {
        const withoutStart = (median(takeovers) - median(startsAlone)) / 1000;
        yield {
          figures: [
            { group: "failover", program: `berth, profile ${profile}`, ms: takeovers },
            { group: "start", program: `libvirt, on the hosts of ${profile}`, ms: startsAlone },
          ],
          targets: [
            { what: `two copies at once, profile ${profile}`, limit: 0, seen: overlapMs, unit: "ms" },
            {
              what: `failover excluding guest start, profile ${profile}`,
              limit: targetSeconds[profile],
              seen: withoutStart,
              unit: "s",
            },
          ],
        };
      }
    },
  };
}

/** The medians of two runs of the same program differ by about this factor. */
const noise = 1.03;

async function* releaseCase({ quick }: CaseInit, commit: string, disk?: GuestDisk): AsyncGenerator<CaseResult> {
  const name = `release ${commit.slice(0, 7)}`;
  for await (const { current, other } of compareFailover(installReleasedCheckout(commit), quick ? 1 : 7, disk)) {
    yield {
      figures: [
        { group: "release", program: disk ? "berth, with a disk" : "berth", ms: current },
        { group: "release", program: name, ms: other },
      ],
      targets: [{ what: "failover", limit: noise, seen: median(current) / median(other), unit: `x ${name}` }],
    };
  }
}

function peerCase(peer: Peer): FleetCase {
  return {
    name: peer.name,
    limitSeconds: peer.name === "pacemaker" ? 360 : 150,
    async *measure({ directory: folder, quick }) {
      install(peer);
      for await (const figures of peer.measure(folder, quick ? 1 : 3)) yield { figures };
    },
  };
}

function idleCase({ peers: others, guests, limitSeconds }: (typeof idleSizes)[number]): FleetCase {
  return {
    name: `idle-${others}-${guests}`,
    limitSeconds,
    async *measure({ directory: folder, quick }) {
      yield { costs: [await measureIdle(folder, { peers: others, guests }, quick ? 15 : 30)] };
    },
  };
}
