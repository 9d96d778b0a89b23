/** Each case yields its cumulative results after every measurement, so that they survive a failure or a timeout. */
import type { GuestDisk } from "../support/fleet/fleet-policy.ts";
import { installReleasedCheckout, releases } from "../support/released-checkout.ts";
import type { CaseInit, CaseResult, FleetCase } from "./case-types.ts";
import { claimMs, measureClaims } from "./fleet-claim.ts";
import { compareFailover, measureFailover, measureIsolation } from "./fleet-failover.ts";
import { median } from "./fleet-figures.ts";
import { type IdleCase, measureGrowth, measureIdle, measureStatusRequests } from "./fleet-idle.ts";
import { install, type Peer, peers } from "./fleet-peers.ts";
import { bySize } from "./size.ts";

const idleSizes: readonly (IdleCase & Pick<FleetCase, "limitSeconds">)[] = [
  { peers: 10, guests: 1000, limitSeconds: 300 },
  { peers: 3, guests: 10, limitSeconds: 150 },
  { peers: 3, guests: 1000, limitSeconds: 240 },
  { peers: 10, guests: 10, limitSeconds: 180 },
  { peers: 30, guests: 10, limitSeconds: 300 },
  { peers: 30, guests: 1000, limitSeconds: 900 },
];

/** The default cases. Those with a target come first, because later ones are skipped when time runs out. */
export const fleetCases: readonly FleetCase[] = [
  { name: "claim", limitSeconds: 90, measure: claimCase },

  failoverCase("lan-guarded"),
  failoverCase("lan"),
  failoverCase("fast"),
  { name: "failover-release", limitSeconds: 600, measure: (init) => releaseCase(init, releases.firstPackage) },
  { name: "failover-records", limitSeconds: 600, measure: (init) => releaseCase(init, releases.stopTable, "locked") },
  { name: "isolated", limitSeconds: 300, measure: isolationCase },
  ...idleSizes.slice(0, 1).map(idleCase),

  ...peers.map(peerCase),
  ...idleSizes.slice(1).map(idleCase),
];

/** Cases that run only if `--case` names them. */
export const longCases: readonly FleetCase[] = [
  sizedCase("status", 3, 200, measureStatusRequests),
  sizedCase("status", 50, 2000, measureStatusRequests),
  sizedCase("growth", 10, 1000, measureGrowth),
  sizedCase("growth", 31, 1000, measureGrowth),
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

async function* claimCase({ directory: folder, size }: CaseInit): AsyncGenerator<CaseResult> {
  const ms = claimMs(await measureClaims(folder, bySize(size, 1, 50, 300)));
  yield {
    figures: [{ group: "claim", program: "berth, a claim", ms }],
  };
}

/** The disk lock of the partitioned host's paused copy may add about 2 s to a failover of 5.5 s. */
const diskCostMax = 1.35;

async function* isolationCase({ size }: CaseInit): AsyncGenerator<CaseResult> {
  for await (const { withDisk, without } of measureIsolation("lan", bySize(size, 1, 1, 5))) {
    const costs = median(withDisk) / median(without);
    yield {
      figures: [
        { group: "isolated", program: "berth, guest with a shared disk", ms: withDisk },
        { group: "isolated", program: "berth, guest without a disk", ms: without },
      ],
      targets: [{ what: "failover with a shared disk", limit: diskCostMax, seen: costs, unit: "x without" }],
    };
  }
}

/**
 * Target time from a power cut until the guest may start. On average this is the lease that a voter grants (`grantMs`),
 * minus half a renewal period, plus fencing and claiming. The start itself is excluded, because it depends on the
 * hypervisor and the machine.
 */
const targetSeconds = { lan: 5.1, fast: 3, "lan-guarded": 7.1 } as const;

function failoverCase(profile: keyof typeof targetSeconds): FleetCase {
  return {
    name: `failover-${profile}`,
    limitSeconds: 240,
    async *measure({ size }) {
      for await (const { takeovers, overlapMs, startsAlone } of measureFailover(profile, bySize(size, 1, 1, 5))) {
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

async function* releaseCase({ size }: CaseInit, commit: string, disk?: GuestDisk): AsyncGenerator<CaseResult> {
  const name = `release ${commit.slice(0, 7)}`;
  for await (const { current, other } of compareFailover(
    installReleasedCheckout(commit),
    bySize(size, 1, 1, 7),
    disk,
  )) {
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
    limitSeconds: peer.name.startsWith("pacemaker") ? 480 : 150,
    async *measure({ directory: folder, size }) {
      install(peer);
      for await (const figures of peer.measure(folder, bySize(size, 1, 1, 3))) yield { figures };
    },
  };
}

function idleCase({ peers: others, guests, limitSeconds }: (typeof idleSizes)[number]): FleetCase {
  return {
    name: `idle-${others}-${guests}`,
    limitSeconds,
    async *measure({ directory: folder, size }) {
      yield { costs: [await measureIdle(folder, { peers: others, guests }, bySize(size, 1, 15, 30))] };
    },
  };
}
