import { type HostId, type PlacementGuest, type PlacementSnapshot, plan, planLoss } from "@berth/claims";
import { placementKey } from "@berth/host-policy/placement-key";
import { promisedMemoryKib } from "@berth/host-policy/promised-definition";
import { type EnvironmentPromise, type GuestPromise, isManagedType } from "@berth/model";
import { listed } from "../findings/finding.ts";
import type { HostPromises } from "./push-effects.ts";

export interface WantedGuest extends Pick<PlacementGuest, "guest" | "placementKey" | "wishes"> {
  /** Undefined if the policy does not state it. */
  readonly memoryKib?: number | undefined;
}

export function wantedGuests(promises: readonly EnvironmentPromise[]): WantedGuest[] {
  return promises.filter(isWanted).map((promise) => ({
    guest: promise.name,
    placementKey: placementKey(promise.hostClass),
    wishes: promise.placement ?? {},
    memoryKib: promisedMemoryKib(promise),
  }));
}

function isWanted(promise: EnvironmentPromise): promise is GuestPromise {
  return promise.kind === "guest" && !isManagedType(promise.type) && !["down", "delete"].includes(promise.state);
}

/** Warns of each host that the fleet can lose today, but could not under the new policy. */
export function capacityWarnings(placement: PlacementSnapshot, next: ReadonlyMap<HostId, HostPromises>): string[] {
  const wanted = [...next.values()].flatMap(({ promises }) => wantedGuests(promises));
  const matchesOf = (host: HostId) =>
    (next.get(host)?.promises ?? []).flatMap((each) =>
      isWanted(each) && each.hostHolds ? placementKey(each.hostClass) : [],
    );
  return lossWarnings(placement, placementUnder(placement, wanted, matchesOf));
}

/**
 * Like {@link capacityWarnings}, for a policy in which only these guests change. Returns undefined if one has a class
 * that the hosts do not advertise yet, so that the policy has to be evaluated for each of them.
 */
export function warningsForGuests(placement: PlacementSnapshot, changed: readonly WantedGuest[]): string[] | undefined {
  const keys = new Set(placement.guests.map((guest) => guest.placementKey));
  if (changed.some((guest) => !keys.has(guest.placementKey))) return undefined;
  return lossWarnings(
    placement,
    placementUnder(placement, [...placement.guests, ...changed], () => []),
  );
}

function lossWarnings(placement: PlacementSnapshot, after: PlacementSnapshot): string[] {
  const known = new Set(placement.guests.map(({ guest }) => guest));
  // A new guest that policy confines to one host is not expected to fail over.
  const isConfined = ({ guest, placementKey: key }: PlacementGuest) =>
    !known.has(guest) && after.hosts.filter(({ matches }) => matches.has(key)).length < 2;
  const expected = new Set(after.guests.filter((guest) => !isConfined(guest)).map(({ guest }) => guest));
  const unplaced = after.guests.filter(({ guest, host }) => host === null && !known.has(guest) && expected.has(guest));
  const losses = placement.hosts.flatMap(({ host }) => {
    const homeless = [...planLoss(after, [host])].filter(([guest, to]) => to.host === null && expected.has(guest));
    const today = homeless.length === 0 ? undefined : planLoss(placement, [host]);
    const stranded = homeless.filter(([guest]) => today?.get(guest)?.host !== null);
    const [first] = stranded;
    if (first === undefined) return [];
    return `the fleet could no longer lose ${host}: ${listed(stranded.map(([guest]) => guest))} would have no host (${first[1].why})`;
  });
  return unplaced.length === 0
    ? losses
    : [`no host could take ${listed(unplaced.map(({ guest }) => guest))}`, ...losses];
}

/** Guests stay where they are, with their new sizes and classes. New guests go where the plan puts them. */
function placementUnder(
  placement: PlacementSnapshot,
  wanted: readonly WantedGuest[],
  matchesOf: (host: HostId) => readonly string[],
): PlacementSnapshot {
  const present = new Map(placement.guests.map((guest) => [guest.guest, guest]));
  const guests = [...new Map(wanted.map((each) => [each.guest, each]))].map(
    ([guest, { wishes, placementKey: key, memoryKib }]): PlacementGuest => ({
      ...(present.get(guest) ?? { guest, host: null, wishes }),
      placementKey: key,
      memoryKib: memoryKib ?? present.get(guest)?.memoryKib ?? 0,
    }),
  );
  const memoryOn = (host: HostId, all: readonly PlacementGuest[]) =>
    all.reduce((sum, guest) => sum + (guest.host === host ? guest.memoryKib : 0), 0);
  const hosts = placement.hosts.map((each) => ({
    ...each,
    freeKib: each.freeKib + memoryOn(each.host, placement.guests) - memoryOn(each.host, guests),
    matches: new Set([...each.matches, ...matchesOf(each.host)]),
  }));
  const placed = plan(
    { hosts, guests },
    guests.filter(({ host }) => host === null),
  );
  return {
    hosts,
    guests: guests.map((each) =>
      each.host === null ? { ...each, host: placed.get(each.guest)?.host ?? null, isExpected: true } : each,
    ),
  };
}
