/**
 * Rebalances guests after maintenance. The first moves repair broken affinity rules. Each further move breaks none,
 * and lowers the fuller of two hosts, measured by promised and not by used memory. No guest moves twice. So balancing
 * terminates and cannot oscillate.
 */

import type { GuestId, HostId } from "../base/types.ts";
import { betterHost, rulesBrokenBy } from "./broken-rules.ts";
import { type HostLoad, hostLoadsOf } from "./host-load.ts";
import { conditions, guestOrder, suitability } from "./placement-rules.ts";
import { migratingLive, type PlacementGuest, type PlacementSnapshot } from "./snapshot.ts";

/** A host sheds guests while its promised memory is more than ten percentage points above the fleet's mean. */
const fullnessAbove = 0.1;
/** A host also sheds guests above this multiple of its share of them, because small guests barely affect memory. */
const shareAbove = 1.25;

export interface BalanceMove {
  readonly guest: GuestId;
  readonly from: HostId;
  readonly to: HostId;
  readonly why: string;
}

interface Measure {
  /** The host's level, optionally with `guest` added or removed. */
  readonly level: (hostLoad: HostLoad, guest?: PlacementGuest, by?: 1 | -1) => number;
  readonly limit: number;
  readonly why: (hostLoad: HostLoad) => string;
}

/** Returns the moves that balance the fleet, in order; none if it is balanced enough. */
export function balance(snapshot: PlacementSnapshot): readonly BalanceMove[] {
  const hostLoads = [...hostLoadsOf({ ...snapshot, guests: snapshot.guests.map(migratingLive) }).values()].filter(
    ({ of }) => of.closed === undefined && !of.isHeld && of.weight > 0 && of.capacityKib > 0,
  );
  const moves = repairRules(hostLoads);
  for (const measure of measures(hostLoads)) {
    const stuck = new Set<HostLoad>();
    for (;;) {
      const over = hostLoads.filter((hostLoad) => !stuck.has(hostLoad) && measure.level(hostLoad) > measure.limit);
      const [from] = over.sort((a, b) => measure.level(b) - measure.level(a));
      if (from === undefined) break;
      const move = bestMove(from, hostLoads, measure);
      if (move === undefined) stuck.add(from);
      else {
        moves.push({ guest: move.guest.guest, from: from.of.host, to: move.to.of.host, why: measure.why(from) });
        from.remove(move.guest);
        move.to.add({ ...move.guest, isPinned: true });
      }
    }
  }
  return moves;
}

function repairRules(hostLoads: readonly HostLoad[]): BalanceMove[] {
  const moves: BalanceMove[] = [];
  for (const from of hostLoads) {
    // Of two guests that must be apart, the one that also prefers another host should be the one that moves.
    const broken = (guest: PlacementGuest) => rulesBrokenBy(guest, from);
    const candidates = [...from.guests].filter((guest) => guest.isPinned !== true && broken(guest).length > 0);
    const prefersHost = ({ wishes }: PlacementGuest) =>
      Number(wishes.prefer?.some((key) => from.of.prefers.has(key)) === true);
    for (const guest of candidates.sort(
      (a, b) => broken(b).length - broken(a).length || prefersHost(a) - prefersHost(b) || guestOrder(b, a),
    )) {
      const [rule] = broken(guest);
      const to = rule === undefined ? undefined : betterHost(guest, from, hostLoads);
      if (to === undefined) continue;
      moves.push({
        guest: guest.guest,
        from: from.of.host,
        to: to.of.host,
        why: `${guest.guest} on ${from.of.host} breaks ${rule}`,
      });
      from.remove(guest);
      to.add({ ...guest, isPinned: true });
    }
  }
  return moves;
}

function measures(hostLoads: readonly HostLoad[]): readonly Measure[] {
  const mean = hostLoads.reduce((sum, hostLoad) => sum + hostLoad.fullness(), 0) / hostLoads.length;
  const percent = (share: number) => `${Math.round(share * 100)} %`;
  return [
    {
      level: (hostLoad, guest, by = 1) => hostLoad.fullness(by * (guest?.memoryKib ?? 0)),
      limit: mean + fullnessAbove,
      why: (hostLoad) =>
        `${hostLoad.of.host} has ${percent(hostLoad.fullness())} of its memory assigned, the mean is ${percent(mean)}`,
    },
    {
      level: ({ guests, share }, guest, by = 1) => (guests.size + (guest === undefined ? 0 : by)) / share,
      limit: shareAbove,
      why: ({ of, guests, share }) => `${of.host} has ${guests.size} guests, its share is ${Math.round(share)}`,
    },
  ];
}

/** Returns the move that minimizes the level of the fuller of the two hosts. */
function bestMove(from: HostLoad, hostLoads: readonly HostLoad[], { level }: Measure) {
  let found: { readonly guest: PlacementGuest; readonly to: HostLoad } | undefined;
  let lowest = level(from);
  const emptiestFirst = hostLoads.filter((hostLoad) => hostLoad !== from).sort((a, b) => level(a) - level(b));
  for (const guest of [...from.guests]
    .filter(({ isPinned }) => isPinned !== true)
    .sort(guestOrder)
    .reverse())
    for (const to of emptiestFirst) {
      const fuller = Math.max(level(from, guest, -1), level(to, guest));
      if (fuller < lowest && isNoWorse(guest, from, to)) [lowest, found] = [fuller, { guest, to }];
    }
  return found;
}

/** The destination may run the guest, suits it no less, and ends up no fuller than the source is. */
function isNoWorse(guest: PlacementGuest, from: HostLoad, to: HostLoad): boolean {
  if (!conditions.every(({ holds }) => holds(to, guest)) || to.fullness(guest.memoryKib) > from.fullness())
    return false;
  from.remove(guest);
  const suffers = suitability
    .map(({ cost }) => cost(guest))
    .some((costOf) => costOf !== undefined && costOf(to) > costOf(from));
  from.add(guest);
  return !suffers;
}
