/** Applies the placement rules to guests in sequence, so that each placement counts for the next. */
import type { GuestId, HostId } from "../types.ts";
import { type HostLoad, hostLoadsOf } from "./host-load.ts";
import { type Condition, type PlacementRules, placementRules, wishes } from "./placement-rules.ts";
import type { PlacementGuest, PlacementSnapshot } from "./snapshot.ts";

/** The placement of one guest. It appears in API responses, so the field names are fixed. */
export interface Place {
  /** Null if no host can take the guest. */
  readonly host: HostId | null;
  /** The rule that decided, or why there is no host. */
  readonly why: string;
  /** Guests that must be shut down on the host to free memory. */
  readonly stops?: readonly GuestId[];
  /** Only a lack of memory prevents the placement. */
  readonly lacksMemory?: true;
}

/** By guest, in the order in which they were placed. */
export type Plan = ReadonlyMap<GuestId, Place>;

/** Places these guests of the snapshot as if they had no host. */
export function plan(
  books: PlacementSnapshot,
  guests: readonly PlacementGuest[],
  rules: PlacementRules = placementRules,
): Plan {
  const byName = hostLoadsOf(books);
  const rooms = [...byName.values()];
  for (const guest of guests) byName.get(guest.host ?? "")?.remove(guest);
  const places = new Map<GuestId, Place>();
  for (const guest of guests.toSorted(rules.guestOrder)) places.set(guest.guest, place(rooms, guest, rules));
  return places;
}

/** Plans the failover of the guests of these hosts, if all fail together. */
export function planLoss(books: PlacementSnapshot, lost: readonly HostId[]): Plan {
  const hosts = books.hosts.filter(({ host }) => !lost.includes(host));
  return plan(
    { ...books, hosts },
    books.guests.filter(({ host }) => host !== null && lost.includes(host)),
  );
}

/**
 * Plans an orderly move of these guests off their host. No held host is chosen, and no other guest is stopped for them.
 */
export function planLeaving(
  books: PlacementSnapshot,
  names: readonly GuestId[],
  rules: PlacementRules = placementRules,
): Plan {
  const leaving = new Set(names);
  const hosts = books.hosts.map((host) => (host.isHeld ? { ...host, closed: "is held" } : host));
  const guests = books.guests.map((guest) =>
    leaving.has(guest.guest) ? { ...guest, avoids: [guest.host ?? ""] } : guest,
  );
  return plan(
    { hosts, guests },
    guests.filter(({ guest }) => leaving.has(guest)),
    { ...rules, givesWay: () => false },
  );
}

/** Returns the affinity rules that a guest's current host violates, such as `apart=web`. */
export function unmetWishes(books: PlacementSnapshot, name: GuestId): readonly string[] {
  const guest = books.guests.find((each) => each.guest === name);
  const rooms = hostLoadsOf(books);
  const own = rooms.get(guest?.host ?? "");
  if (guest === undefined || own === undefined) return [];
  own.remove(guest);
  return wishes.flatMap(({ cost, why }) => {
    const costOf = cost(guest);
    return costOf !== undefined && costOf(own) > Math.min(0, ...[...rooms.values()].map(costOf)) ? [why(guest)] : [];
  });
}

function place(all: readonly HostLoad[], guest: PlacementGuest, rules: PlacementRules): Place {
  let rooms = all;
  for (const condition of rules.conditions) {
    const left = rooms.filter((room) => condition.holds(room, guest));
    if (left.length === 0) return withoutHost(condition, rooms, guest, rules);
    rooms = left;
  }
  const { room, why } = best(rooms, guest, rules);
  room?.add(guest);
  return { host: room?.of.host ?? null, why };
}

function best(able: readonly HostLoad[], guest: PlacementGuest, rules: PlacementRules) {
  if (able.length === 1) return { room: able[0], why: "it is the only eligible host" };
  let rooms = able;
  for (const { cost, why } of rules.preferences) {
    const costOf = cost(guest);
    if (costOf !== undefined) rooms = cheapest(rooms, costOf);
    if (rooms.length === 1) return { room: rooms[0], why: why(guest) };
  }
  return { room: rooms[0], why: "it is first by name" };
}

function cheapest<T>(items: readonly T[], costOf: (item: T) => number): readonly T[] {
  let least = Number.POSITIVE_INFINITY;
  let found: T[] = [];
  for (const item of items) {
    const cost = costOf(item);
    if (cost < least) [least, found] = [cost, []];
    if (cost === least) found.push(item);
  }
  return found;
}

/** If only memory is lacking, displaces guests of priority 0, on the host where the fewest must stop. */
function withoutHost(
  failed: Condition,
  rooms: readonly HostLoad[],
  guest: PlacementGuest,
  rules: PlacementRules,
): Place {
  const why = failed.whyNot(rooms, guest);
  if (failed.name !== "memory") return { host: null, why };
  const going = new Map(rooms.map((room) => [room, toStop(room, guest, rules)]));
  const count = (room: HostLoad) => going.get(room)?.length ?? 0;
  const { room } = best(cheapest(rooms.filter(count), count), guest, rules);
  if (room === undefined) return { host: null, why, lacksMemory: true };
  const gone = going.get(room) ?? [];
  for (const other of gone) room.remove(other);
  room.add(guest);
  const stops = gone.map((other) => other.guest);
  return { host: room.of.host, why: `in place of ${stops.join(", ")} (priority 0)`, stops };
}

/** Returns the guests to stop, largest first; none if stopping all of them would not be enough. */
function toStop(room: HostLoad, guest: PlacementGuest, rules: PlacementRules): readonly PlacementGuest[] {
  let lackKib = guest.memoryKib - room.leftKib;
  const stopped: PlacementGuest[] = [];
  for (const other of [...room.guests].filter((each) => rules.givesWay(each, guest)).sort(rules.guestOrder)) {
    stopped.push(other);
    lackKib -= other.memoryKib;
    if (lackKib <= 0) return stopped;
  }
  return [];
}
