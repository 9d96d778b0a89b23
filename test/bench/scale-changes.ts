/** The cases that compare the cost of a change, and of the status page, with release 0.4.0 on the same input. */
import { setTimeout as delay } from "node:timers/promises";
import { installReleasedCheckout, releases } from "../support/released-checkout.ts";
import type { CaseInit, CaseResult } from "./case-types.ts";
import { ChangingFleet, type CpuSeconds } from "./changing-fleet.ts";
import { median } from "./fleet-figures.ts";
import { perGuestCounts } from "./per-guest-counts.ts";
import { sum } from "./plateau.ts";
import { bySize } from "./size.ts";
import { comparePage } from "./views.ts";

const unit = "x release a6eb01e";
/** A thread that has edited the policy stays for ten seconds. No change may profit from that of the previous one. */
const restMs = 11_000;

export async function* changeCostCase({ directory, size }: CaseInit): AsyncGenerator<CaseResult> {
  const guests = size === "tiny" ? 9 : 400;
  const checkout = installReleasedCheckout(releases.beforeChangeCosts);
  await using current = await ChangingFleet.start(directory, guests, {});
  await using released = await ChangingFleet.start(directory, guests, { checkout });
  const inTurns = async (change: (fleet: ChangingFleet) => Promise<void>, costOf: (cpu: CpuSeconds) => number) => {
    const [ours, theirs]: [number[], number[]] = [[], []];
    while (ours.length < bySize(size, 1, 3, 5)) {
      ours.push(costOf(await current.cpuOf(() => change(current))));
      const rest = delay(size === "tiny" ? 0 : restMs);
      theirs.push(costOf(await released.cpuOf(() => change(released))));
      await rest;
    }
    return [median(ours), median(theirs)] as const;
  };
  const imported = await inTurns(
    (fleet) => fleet.importGuest(),
    ({ agents }) => sum(agents) / agents.length,
  );
  const resized = await inTurns(
    (fleet) => fleet.resizeGuest(),
    ({ command, agents: [own = Number.NaN] }) => command + own,
  );
  const peaks = [current.peakMib, released.peakMib] as const;
  const rows = [
    [`one more imported guest among ${guests}: CPU time of an agent`, 0.5, imported, "s"],
    [`berth set among ${guests}: CPU time of command and agent`, 0.75, resized, "s"],
    [`an agent's peak memory with ${guests} guests`, 1.05, peaks, "MiB"],
  ] as const;
  yield {
    targets: rows.map(([what, limit, [ours, theirs]]) => ({ what, limit, seen: ours / theirs, unit })),
    notes: rows.map(
      ([what, , pair, of]) => `${what}: ${pair.map((each) => each.toPrecision(3)).join(" against ")} ${of}.`,
    ),
  };
}

export async function* changeCountsCase({ directory, size }: CaseInit): AsyncGenerator<CaseResult> {
  const [sizes, rounds] = size === "tiny" ? ([[9, 18], 1] as const) : ([[30, 180], 3] as const);
  const ours = await perGuestCounts(directory, sizes, rounds);
  const theirs = await perGuestCounts(directory, sizes, rounds, installReleasedCheckout(releases.beforeChangeCosts));
  const rows = [
    ["function calls per unchanged guest on another host", 1_500, "calls"],
    ["looks at a disk per unchanged guest on another host", 1, "diskLooks"],
  ] as const;
  yield {
    targets: rows.map(([what, limit, key]) => ({ what, limit, seen: ours[key], unit: "" })),
    notes: rows.map(
      ([what, , key]) =>
        `${what}: ${ours[key].toFixed(2)} against ${theirs[key].toFixed(2)}, or ${(ours[key] / theirs[key]).toFixed(2)} ${unit}.`,
    ),
  };
}

export async function* pageCostCase({ directory, size }: CaseInit): AsyncGenerator<CaseResult> {
  const results = await comparePage(directory, installReleasedCheckout(releases.beforeChangeCosts), size);
  const whatOf = (condition: string) => `status page with 2,000 guests, ${condition}: CPU time`;
  yield {
    targets: results.map(({ condition, ours, theirs }) => ({
      what: whatOf(condition),
      limit: 0.45,
      seen: ours / theirs,
      unit,
    })),
    notes: results.map(
      ({ condition, ours, theirs }) =>
        `${whatOf(condition)}: ${(1000 * ours).toFixed(0)} against ${(1000 * theirs).toFixed(0)} ms.`,
    ),
  };
}
