/** The books of the fleet from what this host has heard: gossip, the voters' late lists, and its own plans that still stand. */

import type { HostAdvert } from "../messages.ts";
import { hostMarks, isDraining } from "../placement/host-marks.ts";
import type { PlacementGuest, PlacementHost, PlacementSnapshot } from "../placement/snapshot.ts";
import type { Now } from "../time.ts";
import type { AffinityRules, HostId } from "../types.ts";
import { hostAdvert } from "./adverts.ts";
import { type ControllerContext, memoryLeftKib } from "./context.ts";
import { obstaclesOf } from "./readiness.ts";
import { effectivePromise, type GuestState } from "./state.ts";

/** Where memory is no limit a host says a number beyond all machines. */
const unlimitedKib = 2 ** 50;
const noWishes: AffinityRules = {};

/** Where a guest is counted, and whether that host has yet to count it itself. */
export type Whereabouts = Pick<PlacementGuest, "host" | "isExpected" | "avoids">;

/** @param whereOf where each guest is counted. @default where it is */
export function buildPlacementSnapshot(
  context: ControllerContext,
  now: Now,
  whereOf = (g: GuestState) => whereItIs(context, g),
): PlacementSnapshot {
  const { self, all, gossip, gathering, holds, here } = context;
  const guests: PlacementGuest[] = [];
  const promised = new Map<HostId | null, number>();
  for (const g of all.values()) {
    const promise = effectivePromise(g);
    if (promise === undefined) continue;
    const where = whereOf(g);
    const isWanted = g.promise !== undefined && promise.wanted !== "down";
    if (!isWanted && where.host === null) continue;
    const { guest, placementKey, memoryKib, wishes = noWishes } = promise;
    const isPinned = !isWanted || holds.ofGuest(guest) !== undefined;
    const obstacles = obstaclesOf(context, guest);
    guests.push({ guest, placementKey, memoryKib, wishes, isPinned, ...where, ...(obstacles && { obstacles }) });
    if (where.isExpected !== true) promised.set(where.host, (promised.get(where.host) ?? 0) + memoryKib);
  }
  const adverts = new Map(gossip.store.hosts).set(self, {
    ...hostAdvert(context, now),
    memoryFreeKib: memoryLeftKib(here),
  });
  const members = [...adverts].filter(([host]) => host === self || gathering.isMember(host));
  return { guests, hosts: members.map(([host, advert]) => bookedHost(context, host, advert, promised.get(host) ?? 0)) };
}

/** A host's word on what it carries is ahead of its word on those guests for so long at most. */
const aheadMs = 2_000;

/**
 * A host that has just begun to claim says that it has less memory free before it says for which guests. A plan of those same guests would count them
 * twice, and differ from the one that the host itself goes by.
 */
export function withoutClaimsUnderWay(
  { self, gossip }: ControllerContext,
  { hosts, guests }: PlacementSnapshot,
  now: Now,
): PlacementSnapshot {
  const carried = new Map<HostId | null, PlacementGuest[]>(hosts.map(({ host }) => [host, []]));
  for (const guest of guests) if (guest.isExpected !== true) carried.get(guest.host)?.push(guest);
  const settled = (of: PlacementHost): PlacementHost => {
    const known = carried.get(of.host) ?? [];
    const isNews = of.host !== self && now.bootMs - (gossip.arrivedMs(of.host, "host") ?? 0) < aheadMs;
    if (!isNews || (gossip.store.hosts.get(of.host)?.load ?? 0) <= known.length) return of;
    return { ...of, freeKib: known.reduce((leftKib, { memoryKib }) => leftKib - memoryKib, of.capacityKib) };
  };
  return { guests, hosts: hosts.map(settled) };
}

/** With its owner, or where it runs without one. */
export function whereItIs({ self, gossip }: ControllerContext, g: GuestState): Whereabouts {
  if (g.counted.load > 0 && g.arrival === undefined) return { host: self };
  if (typeof g.known?.owner === "string") return { host: g.known.owner };
  for (const [host, { state }] of gossip.store.guest(g.guest)) if (state === "running") return { host };
  return { host: null };
}

function bookedHost(context: ControllerContext, host: HostId, advert: HostAdvert, promisedKib: number): PlacementHost {
  const { weight, memoryFreeKib: freeKib } = advert;
  const { matches, prefers, capacityKib: saidKib = freeKib + promisedKib } = hostMarks(advert);
  const capacityKib = saidKib >= unlimitedKib ? Number.POSITIVE_INFINITY : saidKib;
  const closed = whyClosed(context, host, advert);
  return { host, weight, capacityKib, freeKib, matches, prefers, closed, isHeld: context.holds.holdsHost(host) };
}

function whyClosed(context: ControllerContext, host: HostId, advert: HostAdvert): string | undefined {
  if (advert.draining) return isDraining(advert) ? "is being drained" : "is cordoned";
  if (!advert.hypervisor) return "has no responding hypervisor";
  if (host === context.self) return undefined;
  if (!advert.leased) return "has no lease";
  return context.rules.shunsLateHost(isLate(context, host, advert)) ? "is unreachable from the voters" : undefined;
}

/** A majority has missed a renewal of it: it may be dying with the host whose guests are being placed. */
export function isLate(
  { holder, membership }: ControllerContext,
  host: HostId,
  { inc }: { readonly inc: number },
): boolean {
  return Number.isFinite(holder.late.fenceableFromMs(membership.voterIds, host, inc));
}
