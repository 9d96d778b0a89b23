/**
 * Evening out after maintenance. Each move lowers the fuller of two hosts, by what is promised and never by what is measured, and no guest moves twice:
 * so it ends, and cannot swing.
 */
import type { GuestId, HostId } from "../types.ts";
import { type HostLoad, hostLoadsOf } from "./host-load.ts";
import { conditions, guestOrder, wishes } from "./placement-rules.ts";
import { migratingLive, type PlacementGuest, type PlacementSnapshot } from "./snapshot.ts";

/** A host gives guests away while its promised memory is so much above the fleet's mean: ten points. */
const fullnessAbove = 0.1;
/** Or while it has so many times its share of the guests: small guests do not show in memory. */
const shareAbove = 1.25;

/** One move, and what it is good for. */
export interface BalanceMove {
  readonly guest: GuestId;
  readonly from: HostId;
  readonly to: HostId;
  readonly why: string;
}

/** One way to be too full. */
interface Measure {
  /** How full a host is; with a guest more or less. */
  readonly level: (room: HostLoad, guest?: PlacementGuest, by?: 1 | -1) => number;
  readonly limit: number;
  readonly why: (room: HostLoad) => string;
}

/** The moves that even the fleet out, in order; none when it is even enough. */
export function balance(books: PlacementSnapshot): readonly BalanceMove[] {
  const rooms = [...hostLoadsOf({ ...books, guests: books.guests.map(migratingLive) }).values()].filter(
    ({ of }) => of.closed === undefined && !of.isHeld && of.weight > 0 && of.capacityKib > 0,
  );
  const moves: BalanceMove[] = [];
  for (const measure of measures(rooms)) {
    const stuck = new Set<HostLoad>();
    for (;;) {
      const over = rooms.filter((room) => !stuck.has(room) && measure.level(room) > measure.limit);
      const [from] = over.sort((a, b) => measure.level(b) - measure.level(a));
      if (from === undefined) break;
      const move = bestMove(from, rooms, measure);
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

function measures(rooms: readonly HostLoad[]): readonly Measure[] {
  const mean = rooms.reduce((sum, room) => sum + room.fullness(), 0) / rooms.length;
  const percent = (share: number) => `${Math.round(share * 100)} %`;
  return [
    {
      level: (room, guest, by = 1) => room.fullness(by * (guest?.memoryKib ?? 0)),
      limit: mean + fullnessAbove,
      why: (room) =>
        `${room.of.host} has ${percent(room.fullness())} of its memory assigned, the mean is ${percent(mean)}`,
    },
    {
      level: ({ guests, share }, guest, by = 1) => (guests.size + (guest === undefined ? 0 : by)) / share,
      limit: shareAbove,
      why: ({ of, guests, share }) => `${of.host} has ${guests.size} guests, its share is ${Math.round(share)}`,
    },
  ];
}

/** The one that leaves the fuller of the two hosts lowest. */
function bestMove(from: HostLoad, rooms: readonly HostLoad[], { level }: Measure) {
  let found: { readonly guest: PlacementGuest; readonly to: HostLoad } | undefined;
  let lowest = level(from);
  const emptiestFirst = rooms.filter((room) => room !== from).sort((a, b) => level(a) - level(b));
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

/** It may be there, no wish suffers, and that host gets no fuller than this one is. */
function isNoWorse(guest: PlacementGuest, from: HostLoad, to: HostLoad): boolean {
  if (!conditions.every(({ holds }) => holds(to, guest)) || to.fullness(guest.memoryKib) > from.fullness())
    return false;
  from.remove(guest);
  const suffers = wishes
    .map(({ cost }) => cost(guest))
    .some((costOf) => costOf !== undefined && costOf(to) > costOf(from));
  from.add(guest);
  return !suffers;
}
