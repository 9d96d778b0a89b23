/**
 * Decides which guests claim a shared pool like an exclusive disk. Once a record names a disk in the pool, the metadata
 * check keeps new guests on that record's host. Until then only a claim keeps two first starts apart.
 */
import type { GuestId, PromisedGuest } from "@berth/claims";

export interface PoolFacts {
  /** The identities of the shared pools that a guest would write to. */
  poolsOf(guest: GuestId): readonly string[];
  isRecorded(pool: string): boolean;
  isActiveHere(guest: GuestId): boolean;
}

type Claimer = Pick<PromisedGuest, "guest" | "wanted" | "after" | "disks" | "pools" | "leavesPoolTo">;

export function withPoolClaims<Guest extends Claimer>(guests: readonly Guest[], facts: PoolFacts): readonly Guest[] {
  return guests.map((each) => {
    const pools = facts.poolsOf(each.guest).filter((pool) => !facts.isRecorded(pool));
    if (pools.length === 0) return each;
    // A guest that is being adopted uses the pool already, and must not wait for its neighbors.
    if (facts.isActiveHere(each.guest)) return { ...each, pools };
    // A guest waits for its dependencies with its claim, which would keep them out of the pool.
    const first = dependenciesOf(each, guests).find(({ guest }) =>
      facts.poolsOf(guest).some((pool) => pools.includes(pool)),
    );
    return { ...each, pools, disks: [...pools, ...(each.disks ?? [])], ...(first && { leavesPoolTo: first.guest }) };
  });
}

function dependenciesOf(dependent: Claimer, guests: readonly Claimer[]): readonly Claimer[] {
  const found = new Set([dependent]);
  // The iteration also visits the guests that are added meanwhile.
  for (const { after } of found)
    for (const each of guests) if (each.wanted === "running" && after?.includes(each.guest)) found.add(each);
  return [...found].slice(1);
}
