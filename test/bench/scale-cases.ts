/** The cases of `npm run bench -- --only scale`. */

import { mkdtempSync } from "node:fs";
import { join } from "node:path";
import { encodeFrame } from "../../packages/p2p/src/schemas/wire-codec.ts";
import { measureScale } from "../../packages/sim/src/measure/scale.ts";
import { installReleasedCheckout, releases } from "../support/released-checkout.ts";
import type { CaseInit, CaseResult, FleetCase } from "./case-types.ts";
import { claimMs, measureClaims } from "./fleet-claim.ts";
import { compareDuplicate } from "./fleet-failover.ts";
import { median } from "./fleet-figures.ts";
import { measureInstalled } from "./installed.ts";
import { measureAlternately, pauseMax } from "./move.ts";
import { changeCostCase, changeCountsCase, pageCostCase } from "./scale-changes.ts";
import { hostLossCase, lanLossCase, massStartCase, pushCase } from "./scale-fleets.ts";
import { growthCase, idleGrowthCase, widthCase } from "./scale-growth.ts";
import { idleComparisonCase } from "./scale-idle.ts";
import { loadCase } from "./scale-load.ts";
import { largePolicyCase } from "./scale-policy.ts";
import { failoverCpuCase, slowStartsCase } from "./scale-starts.ts";
import { bySize } from "./size.ts";

export const scaleCases: readonly FleetCase[] = [
  { name: "slow-starts", limitSeconds: 900, measure: slowStartsCase },
  { name: "failover-cpu", limitSeconds: 1800, measure: failoverCpuCase },
  { name: "change-cost", limitSeconds: 2700, measure: changeCostCase },
  { name: "change-counts", limitSeconds: 1800, measure: changeCountsCase },
  { name: "page-cost", limitSeconds: 900, measure: pageCostCase },
  { name: "idle-growth", limitSeconds: 2700, measure: idleGrowthCase },
  { name: "load", limitSeconds: 5400, measure: loadCase },
  { name: "growth", limitSeconds: 2700, measure: growthCase },
  { name: "width", limitSeconds: 2700, measure: widthCase },
  { name: "mass-start", limitSeconds: 600, measure: massStartCase },
  { name: "push", limitSeconds: 900, measure: pushCase },
  { name: "host-loss", limitSeconds: 2700, measure: hostLossCase },
  { name: "lan-loss", limitSeconds: 1800, measure: lanLossCase },
  { name: "large-policy", limitSeconds: 900, measure: largePolicyCase },
  { name: "duplicate", limitSeconds: 900, measure: duplicateCase },
  { name: "status", limitSeconds: 300, measure: statusCase },
  { name: "downtime", limitSeconds: 400, measure: downtimeCase },
  { name: "idle-pacemaker", limitSeconds: 1200, measure: idleComparisonCase },
  { name: "claim-release", limitSeconds: 400, measure: claimCase },
  { name: "simulated", limitSeconds: 3600, measure: simulatedCase },
];

async function* duplicateCase({ size }: CaseInit): AsyncGenerator<CaseResult> {
  const partitionsMs = bySize(
    size,
    [7_000],
    [7_000, 16_300, 40_000],
    [7_000, 9_150, 12_300, 16_450, 21_600, 28_750, 39_900],
  );
  for await (const { current, other } of compareDuplicate(installReleasedCheckout(releases.firstPackage), partitionsMs))
    yield {
      figures: [
        { group: "duplicate", program: "berth, gossip mode", ms: current },
        { group: "duplicate", program: "release 500fbbe", ms: other },
      ],
      targets: [
        { what: "heal to one copy", limit: 1, seen: median(current) / median(other), unit: "x release 500fbbe" },
        { what: "heal to one copy, slowest", limit: 2, seen: Math.max(...current) / 1000, unit: "s" },
      ],
    };
}

async function* statusCase({ directory, size }: CaseInit): AsyncGenerator<CaseResult> {
  const { figures, targets } = await measureInstalled(directory, size);
  yield {
    notes: figures.map(({ program, cpuSeconds }) => `CPU time of ${program}: ${(1000 * cpuSeconds).toFixed(0)} ms.`),
    targets: targets.filter(({ what }) => what.includes("berth status")),
  };
}

async function* downtimeCase({ size }: CaseInit): AsyncGenerator<CaseResult> {
  const mib = bySize(size, 1, 256, 256);
  const samples = await measureAlternately({ mib, rate: "1gbit" }, bySize(size, 1, 3, 7));
  const [ours = [], bare = []] = [samples.ours, samples.bare].map((all) => all.map(({ pauseMs }) => pauseMs));
  const what = `downtime of a migration of ${mib} MiB at 1 Gbit/s`;
  yield {
    figures: [
      { group: "scale", program: what, ms: ours },
      { group: "scale", program: `${what}, with virsh`, ms: bare },
    ],
    targets: [{ what, limit: pauseMax, seen: median(ours) / median(bare), unit: "x virsh" }],
  };
}

async function* claimCase({ directory, size }: CaseInit): AsyncGenerator<CaseResult> {
  const released: { measureClaims: typeof measureClaims } = await import(
    join(installReleasedCheckout(releases.stopTable), "test/bench/fleet-claim.ts")
  );
  const time = async (measure: typeof measureClaims) =>
    claimMs(await measure(mkdtempSync(join(directory, "claims-")), bySize(size, 3, 300, 300)));
  const [ours, theirs]: [number[], number[]] = [[], []];
  for (let round = 0; round < bySize(size, 1, 1, 3); round += 1) {
    ours.push(...(await time(measureClaims)));
    theirs.push(...(await time(released.measureClaims)));
  }
  yield {
    figures: [
      { group: "claim", program: "berth, in turns with a release", ms: ours },
      { group: "claim", program: "release e1c7737", ms: theirs },
    ],
    targets: [{ what: "durable claim", limit: 1.1, seen: median(ours) / median(theirs), unit: "x release e1c7737" }],
  };
}

async function* simulatedCase({ size }: CaseInit): AsyncGenerator<CaseResult> {
  const [hosts, guests] = [bySize(size, 10, 31, 96), bySize(size, 200, 1_000, 10_000)];
  const what = `${hosts} simulated hosts and ${guests} guests`;
  const notes: string[] = [];
  for (const { event, ms, messages, bytes, faults } of measureScale(
    hosts,
    guests,
    (m) => encodeFrame({ t: "message", m }).length,
  )) {
    notes.push(
      `${what}, ${event}: all run after ${(ms / 1000).toFixed(1)} s; a voter receives ${messages.toFixed(0)} messages and ${(bytes / 1e6).toFixed(1)} MB.`,
    );
    yield {
      notes: [...notes, ...faults.slice(0, 10)],
      targets: [{ what: `${what}: violations`, limit: 0, seen: faults.length, unit: "" }],
    };
  }
}
