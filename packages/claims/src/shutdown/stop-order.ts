import type { GuestId } from "../base/types.ts";

interface Ordered {
  readonly guest: GuestId;
  readonly after?: readonly GuestId[] | undefined;
}

/** Reverses the start order. A guest's level is 1 if no guest starts after it, and else above the levels of those. */
export function stopOrder(guests: readonly Ordered[]) {
  const dependents = new Map<GuestId, GuestId[]>(guests.map(({ guest }) => [guest, []]));
  for (const { guest, after = [] } of guests) for (const earlier of after) dependents.get(earlier)?.push(guest);
  const levels = new Map<GuestId, number>();
  const levelOf = (guest: GuestId): number => {
    const known = levels.get(guest);
    if (known !== undefined) return known;
    // A provisional level ends the recursion if the dependencies contain a cycle.
    levels.set(guest, 0);
    const level = 1 + Math.max(0, ...(dependents.get(guest) ?? []).map(levelOf));
    levels.set(guest, level);
    return level;
  };
  for (const { guest } of guests) levelOf(guest);
  return { dependents, levels };
}
