import type { GuestId, HostId } from "../base/types.ts";
import { type HostLoad, hostLoadsOf } from "./host-load.ts";
import { affinity, type Condition, type PlacementRules, placementRules } from "./placement-rules.ts";
import type { PlacementGuest, PlacementSnapshot } from "./snapshot.ts";

/** The placement of one guest. It appears in API responses, so the field names are fixed. */
export interface Placement {
  /** Null if no host can take the guest. */
  readonly host: HostId | null;
  /** The rule that decided, or why there is no host. */
  readonly why: string;
  /** Guests that must be shut down on the host to free memory. */
  readonly stops?: readonly GuestId[];
  /** Only a lack of memory prevents the placement. */
  readonly lacksMemory?: true;
}

export type Plan = ReadonlyMap<GuestId, Placement>;

/** Places these guests of the snapshot as if they had no host. */
export function plan(
  snapshot: PlacementSnapshot,
  guests: readonly PlacementGuest[],
  rules: PlacementRules = placementRules,
): Plan {
  const byName = hostLoadsOf(snapshot);
  const hostLoads = [...byName.values()];
  for (const guest of guests) byName.get(guest.host ?? "")?.remove(guest);
  const placements = new Map<GuestId, Placement>();
  for (const guest of guests.toSorted(rules.guestOrder))
    placements.set(guest.guest, placeGuest(hostLoads, guest, rules));
  return placements;
}

/** Plans the failover of the guests of these hosts, if all fail together. */
export function planLoss(snapshot: PlacementSnapshot, lost: readonly HostId[]): Plan {
  const hosts = snapshot.hosts.filter(({ host }) => !lost.includes(host));
  return plan(
    { ...snapshot, hosts },
    snapshot.guests.filter(({ host }) => host !== null && lost.includes(host)),
  );
}

/** No held host is chosen, and no other guest is stopped for these guests. */
export function planLeaving(
  snapshot: PlacementSnapshot,
  names: readonly GuestId[],
  rules: PlacementRules = placementRules,
): Plan {
  const leaving = new Set(names);
  const hosts = snapshot.hosts.map((host) => (host.isHeld ? { ...host, closed: "is held" } : host));
  const guests = snapshot.guests.map((guest) =>
    leaving.has(guest.guest) ? { ...guest, avoids: [guest.host ?? ""] } : guest,
  );
  return plan(
    { hosts, guests },
    guests.filter(({ guest }) => leaving.has(guest)),
    { ...rules, givesWay: () => false },
  );
}

/** Returns the affinity rules that a guest's current host violates, such as `apart=web`. */
export function unmetAffinityRules(snapshot: PlacementSnapshot, name: GuestId): readonly string[] {
  const guest = snapshot.guests.find((each) => each.guest === name);
  const hostLoads = hostLoadsOf(snapshot);
  const own = hostLoads.get(guest?.host ?? "");
  if (guest === undefined || own === undefined) return [];
  own.remove(guest);
  return affinity.flatMap(({ cost, why }) => {
    const costOf = cost(guest);
    return costOf !== undefined && costOf(own) > Math.min(0, ...[...hostLoads.values()].map(costOf))
      ? [why(guest)]
      : [];
  });
}

function placeGuest(all: readonly HostLoad[], guest: PlacementGuest, rules: PlacementRules): Placement {
  let hostLoads = all;
  for (const condition of rules.conditions) {
    const left = hostLoads.filter((hostLoad) => condition.holds(hostLoad, guest));
    if (left.length === 0) return withoutHost(condition, hostLoads, guest, rules);
    hostLoads = left;
  }
  const { hostLoad, why } = best(hostLoads, guest, rules);
  hostLoad?.add(guest);
  return { host: hostLoad?.of.host ?? null, why };
}

function best(candidates: readonly HostLoad[], guest: PlacementGuest, rules: PlacementRules) {
  if (candidates.length === 1) return { hostLoad: candidates[0], why: "it is the only eligible host" };
  let hostLoads = candidates;
  for (const { cost, why } of rules.preferences) {
    const costOf = cost(guest);
    if (costOf !== undefined) hostLoads = cheapest(hostLoads, costOf);
    if (hostLoads.length === 1) return { hostLoad: hostLoads[0], why: why(guest) };
  }
  return { hostLoad: hostLoads[0], why: "its name sorts first among equal hosts" };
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
  hostLoads: readonly HostLoad[],
  guest: PlacementGuest,
  rules: PlacementRules,
): Placement {
  const why = failed.whyNot(hostLoads, guest);
  if (failed.name !== "memory") return { host: null, why };
  const displacedByHost = new Map(hostLoads.map((hostLoad) => [hostLoad, toStop(hostLoad, guest, rules)]));
  const count = (hostLoad: HostLoad) => displacedByHost.get(hostLoad)?.length ?? 0;
  const { hostLoad } = best(cheapest(hostLoads.filter(count), count), guest, rules);
  if (hostLoad === undefined) return { host: null, why, lacksMemory: true };
  const displaced = displacedByHost.get(hostLoad) ?? [];
  for (const other of displaced) hostLoad.remove(other);
  hostLoad.add(guest);
  const stops = displaced.map((other) => other.guest);
  return { host: hostLoad.of.host, why: `in place of ${stops.join(", ")} (priority 0)`, stops };
}

/** Returns the guests to stop, largest first; none if stopping all of them would not be enough. */
function toStop(hostLoad: HostLoad, guest: PlacementGuest, rules: PlacementRules): readonly PlacementGuest[] {
  let lackKib = guest.memoryKib - hostLoad.leftKib;
  const stopped: PlacementGuest[] = [];
  for (const other of [...hostLoad.guests].filter((each) => rules.givesWay(each, guest)).sort(rules.guestOrder)) {
    stopped.push(other);
    lackKib -= other.memoryKib;
    if (lackKib <= 0) return stopped;
  }
  return [];
}
