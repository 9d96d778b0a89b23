import { type ChangeCounts, ChangingFleet } from "./changing-fleet.ts";

/** For each host, the least of each count. Periodic work that falls into a change can only add to it. */
export function leastCounts(rounds: readonly (readonly ChangeCounts[])[]): readonly ChangeCounts[] {
  return (rounds[0] ?? []).map((first, host) => {
    const least = (key: keyof ChangeCounts) => Math.min(...rounds.map((round) => round[host]?.[key] ?? Number.NaN));
    return Object.assign(
      { ...first },
      ...Object.keys(first).map((key) => ({ [key]: least(key as keyof ChangeCounts) })),
    );
  });
}

/** What each further guest adds to a `berth set` on the second host, which runs neither the command nor the guest. */
export function growthPerGuest(small: readonly ChangeCounts[], large: readonly ChangeCounts[], moreGuests: number) {
  const growth = (key: "calls" | "diskLooks") =>
    ((large[1]?.[key] ?? Number.NaN) - (small[1]?.[key] ?? Number.NaN)) / moreGuests;
  return { calls: growth("calls"), diskLooks: growth("diskLooks") };
}

/** @param checkout whose agents run. @default this one */
export async function perGuestCounts(
  directory: string,
  [few, many]: readonly [number, number],
  rounds: number,
  checkout?: string,
) {
  const countsWith = async (guests: number) => {
    await using fleet = await ChangingFleet.start(directory, guests, { checkout, countsCalls: true });
    const counted = [];
    while (counted.length < rounds) counted.push(await fleet.countResize());
    return leastCounts(counted);
  };
  return growthPerGuest(await countsWith(few), await countsWith(many), many - few);
}
