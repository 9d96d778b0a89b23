import { type HostId, type PlacementGuest, type PlacementSnapshot, plan, planLoss } from "@berth/claims";
import { type GuestPromise, isManagedType } from "@berth/model";
import { placementKey } from "../../policy/placement-key.ts";
import { promisedMemoryKib } from "../../policy/promised-definition.ts";
import { listed } from "../findings/finding.ts";
import type { HostPromises } from "./push-effects.ts";

/** Warns of each host that the fleet can lose today, but could not under the new policy. */
export function capacityWarnings(placement: PlacementSnapshot, next: ReadonlyMap<HostId, HostPromises>): string[] {
  const after = placementUnder(placement, next);
  const known = new Set(placement.guests.map(({ guest }) => guest));
  // A new guest that policy confines to one host is not expected to fail over.
  const isConfined = ({ guest, placementKey: key }: PlacementGuest) =>
    !known.has(guest) && after.hosts.filter(({ matches }) => matches.has(key)).length < 2;
  const expected = new Set(after.guests.filter((guest) => !isConfined(guest)).map(({ guest }) => guest));
  const unplaced = after.guests.filter(({ guest, host }) => host === null && !known.has(guest) && expected.has(guest));
  const losses = placement.hosts.flatMap(({ host }) => {
    const today = planLoss(placement, [host]);
    const stranded = [...planLoss(after, [host])].filter(
      ([guest, to]) => to.host === null && expected.has(guest) && today.get(guest)?.host !== null,
    );
    const [first] = stranded;
    if (first === undefined) return [];
    return `the fleet could no longer lose ${host}: ${listed(stranded.map(([guest]) => guest))} would have no host (${first[1].why})`;
  });
  return unplaced.length === 0
    ? losses
    : [`no host could take ${listed(unplaced.map(({ guest }) => guest))}`, ...losses];
}

/** Guests stay where they are, with their new sizes and classes. New guests go where the plan puts them. */
function placementUnder(placement: PlacementSnapshot, next: ReadonlyMap<HostId, HostPromises>): PlacementSnapshot {
  const present = new Map(placement.guests.map((guest) => [guest.guest, guest]));
  const wanted = (host: HostId) =>
    (next.get(host)?.promises ?? []).filter(
      (promise): promise is GuestPromise =>
        promise.kind === "guest" &&
        !isManagedType(promise.type) &&
        promise.state !== "down" &&
        promise.state !== "delete",
    );
  const promises = new Map([...next.keys()].flatMap(wanted).map((promise) => [promise.name, promise]));
  const guests = [...promises].map(
    ([guest, promise]): PlacementGuest => ({
      ...(present.get(guest) ?? { guest, host: null, wishes: promise.placement ?? {} }),
      placementKey: placementKey(promise.hostClass),
      memoryKib: promisedMemoryKib(promise) ?? present.get(guest)?.memoryKib ?? 0,
    }),
  );
  const memoryOn = (host: HostId, all: readonly PlacementGuest[]) =>
    all.reduce((sum, guest) => sum + (guest.host === host ? guest.memoryKib : 0), 0);
  const hosts = placement.hosts.map((each) => ({
    ...each,
    freeKib: each.freeKib + memoryOn(each.host, placement.guests) - memoryOn(each.host, guests),
    matches: new Set([
      ...each.matches,
      ...wanted(each.host).flatMap(({ hostHolds, hostClass }) => (hostHolds ? placementKey(hostClass) : [])),
    ]),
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
