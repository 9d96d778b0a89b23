import { expect, test } from "vitest";
import { type ChangeCounts, ChangingFleet } from "../bench/changing-fleet.ts";
import { growthPerGuest, leastCounts } from "../bench/per-guest-counts.ts";
import { testDirectory } from "../support/test-directory.ts";
import { type Counts, checkCounts, rises } from "./counts.ts";

const [few, many] = [30, 180];
/**
 * Periodic work only adds to a count, and a loaded machine has more of it in each change. So the large fleet gets more
 * attempts. More attempts of the small one would raise the difference.
 */
const rounds = { min: 3, max: 10 };
/** If even the quickest command takes longer, periodic calls outweigh those of the change, and are not judged. */
const quietCommandMs = 4_000;
const callsRow = "berth set: calls per unchanged guest on another host";

function countsOf(small: readonly ChangeCounts[], large: readonly ChangeCounts[]): Counts {
  const { calls, diskLooks } = growthPerGuest(small, large, many - few);
  const least = (host: number, key: keyof ChangeCounts) =>
    Math.min(small[host]?.[key] ?? Number.NaN, large[host]?.[key] ?? Number.NaN);
  const perHost = ["the command's host", "another host"].flatMap((host, index) =>
    (["evaluations", "ballots", "syncs"] as const).map((key) => [`berth set: ${key} on ${host}`, least(index, key)]),
  );
  const isQuiet = (large[0]?.commandMs ?? Number.NaN) <= quietCommandMs;
  return {
    ...Object.fromEntries(perHost),
    "berth set: snapshots on the command's host": least(0, "snapshots"),
    ...(isQuiet && { [callsRow]: Math.round(calls) }),
    "berth set: disk looks per unchanged guest on another host": Number(diskLooks.toFixed(2)),
  };
}

test("`berth set` costs three agents no more than is committed", { timeout: 1_800_000 }, async ({ annotate }) => {
  const directory = testDirectory();
  await using small = await ChangingFleet.start(directory, few, { countsCalls: true });
  await using large = await ChangingFleet.start(directory, many, { countsCalls: true });
  const [ofSmall, ofLarge]: [(readonly ChangeCounts[])[], (readonly ChangeCounts[])[]] = [[], []];
  const counts = () => countsOf(leastCounts(ofSmall), leastCounts(ofLarge));
  while (ofLarge.length < rounds.min || (ofLarge.length < rounds.max && rises(counts()).length > 0)) {
    if (ofSmall.length < rounds.min) ofSmall.push(await small.countResize());
    ofLarge.push(await large.countResize());
  }
  await annotate(JSON.stringify([ofSmall, ofLarge].map(leastCounts)));
  if (!(callsRow in counts())) await annotate("The machine is too busy to judge the calls per guest.", "warning");
  // The probe finds these functions by name, so a renamed one would count as free.
  expect(ofLarge[0]?.[0]?.evaluations).toBeGreaterThan(0);
  expect(ofLarge[0]?.[0]?.snapshots).toBeGreaterThan(0);
  expect(ofLarge[0]?.[0]?.diskLooks).toBeGreaterThan(0);
  checkCounts(counts());
});
