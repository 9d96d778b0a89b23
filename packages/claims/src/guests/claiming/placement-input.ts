import type { Now } from "../../base/time.ts";
import type { AffinityRules, HostId } from "../../base/types.ts";
import { decodeHostAdvert } from "../../formats/host-adverts.ts";
import type { HostAdvert } from "../../formats/messages.ts";
import { advertisedConditions, type Obstacle, obstacleTo } from "../../placement/obstacles.ts";
import type { PlacementGuest, PlacementHost, PlacementSnapshot } from "../../placement/snapshot.ts";
import { hostAdvert } from "../adverts.ts";
import { type ControllerContext, memoryLeftKib } from "../context.ts";
import { effectivePromise, type GuestState } from "../state.ts";
import { obstaclesOf } from "./readiness.ts";

/** A host without a memory limit advertises at least this value. */
const unlimitedKib = 2 ** 50;
const noAffinity: AffinityRules = {};

/** The host on which a guest is counted, and whether that host's own advert does not include it yet. */
export type GuestLocation = Pick<PlacementGuest, "host" | "isExpected" | "avoids">;

/** @param whereOf where each guest is counted. @default its current host */
export function buildPlacementSnapshot(
  context: ControllerContext,
  now: Now,
  whereOf = (g: GuestState) => currentLocation(context, g),
): PlacementSnapshot {
  const { self, all, gossip, startupBarrier, holds, here } = context;
  const guests: PlacementGuest[] = [];
  const promised = new Map<HostId | null, number>();
  for (const g of all.values()) {
    const promise = effectivePromise(g);
    if (promise === undefined) continue;
    const where = whereOf(g);
    const isWanted = g.promise !== undefined && promise.wanted !== "down";
    if (!isWanted && where.host === null) continue;
    const { guest, placementKey, wishes: affinity = noAffinity } = promise;
    const memoryKib = awaitsIdentity(context, g, now) ? 0 : promise.memoryKib;
    const isPinned = !isWanted || holds.ofGuest(guest) !== undefined;
    const obstacles = obstaclesOf(context, guest);
    const home = here.homes.get(guest);
    const drawbacks = here.drawbacks.get(guest);
    guests.push({
      guest,
      placementKey,
      memoryKib,
      wishes: affinity,
      isPinned,
      ...where,
      ...(obstacles && { obstacles }),
      ...(drawbacks && { drawbacks }),
      ...(home !== undefined && { home }),
    });
    if (where.isExpected !== true) promised.set(where.host, (promised.get(where.host) ?? 0) + memoryKib);
  }
  const adverts = new Map(gossip.store.hosts).set(self, {
    ...hostAdvert(context, now),
    memoryFreeKib: memoryLeftKib(here),
  });
  const members = [...adverts].filter(([host]) => host === self || startupBarrier.isMember(host));
  return {
    guests,
    hosts: members.map(([host, advert]) => placementHost(context, host, advert, promised.get(host) ?? 0, now)),
  };
}

/** A guest whose UUID or disk another guest has may wait indefinitely, so no memory is set aside for it meanwhile. */
function awaitsIdentity({ claimant }: ControllerContext, g: GuestState, now: Now): boolean {
  return g.vacancy !== undefined && g.nextTryMs > now.bootMs && claimant.conflictOf(g.guest) !== undefined;
}

/** The longest time by which a host's advertised load can precede the adverts of the guests in it. */
const aheadMs = 2_000;

/**
 * Removes the effect of claims in progress. A host that has just begun to claim advertises less free memory before it
 * advertises the guests. A plan for the same guests would count them twice, and differ from that host's own plan.
 */
export function withoutPendingClaims(
  { self, gossip }: ControllerContext,
  { hosts, guests }: PlacementSnapshot,
  now: Now,
): PlacementSnapshot {
  const carried = new Map<HostId | null, PlacementGuest[]>(hosts.map(({ host }) => [host, []]));
  for (const guest of guests) if (guest.isExpected !== true) carried.get(guest.host)?.push(guest);
  const settled = (entry: PlacementHost): PlacementHost => {
    const known = carried.get(entry.host) ?? [];
    const isRecent = entry.host !== self && now.bootMs - (gossip.arrivedMs(entry.host, "host") ?? 0) < aheadMs;
    if (!isRecent || (gossip.store.hosts.get(entry.host)?.load ?? 0) <= known.length) return entry;
    return { ...entry, freeKib: known.reduce((leftKib, { memoryKib }) => leftKib - memoryKib, entry.capacityKib) };
  };
  return { guests, hosts: hosts.map(settled) };
}

/** Returns the guest's owner, or else a host that runs it. */
export function currentLocation({ self, gossip }: ControllerContext, g: GuestState): GuestLocation {
  if (g.counted.load > 0 && g.arrival === undefined) return { host: self };
  if (typeof g.known?.owner === "string") return { host: g.known.owner };
  for (const [host, { state }] of gossip.store.guest(g.guest)) if (state === "running") return { host };
  return { host: null };
}

function placementHost(
  context: ControllerContext,
  host: HostId,
  advert: HostAdvert,
  promisedKib: number,
  now: Now,
): PlacementHost {
  const { weight, memoryFreeKib: freeKib } = advert;
  const { matches, prefers, capacityKib: advertisedKib = freeKib + promisedKib } = decodeHostAdvert(advert);
  const capacityKib = advertisedKib >= unlimitedKib ? Number.POSITIVE_INFINITY : advertisedKib;
  const closed =
    host !== context.self && context.isOnStandby(host, now) ? "has no agent" : whyClosed(context, host, advert);
  return { host, weight, capacityKib, freeKib, matches, prefers, closed, isHeld: context.holds.holdsHost(host) };
}

const closedTexts: Partial<Record<Obstacle, string>> = {
  draining: "is being drained",
  cordoned: "is cordoned",
  hypervisor: "has no responding hypervisor",
  lease: "has no lease",
  late: "is unreachable from the voters",
};

function whyClosed(context: ControllerContext, host: HostId, advert: HostAdvert): string | undefined {
  const lease =
    host === context.self ? { lease: false } : { late: context.rules.shunsLateHost(isLate(context, host, advert)) };
  const obstacle = obstacleTo("place", { ...advertisedConditions(advert), ...lease });
  return obstacle && (closedTexts[obstacle] ?? obstacle);
}

/** A host whose renewal a majority has missed may be failing together with the one whose guests are being placed. */
export function isLate(
  { holder, membership }: ControllerContext,
  host: HostId,
  { inc }: { readonly inc: number },
): boolean {
  return Number.isFinite(holder.late.fenceableFromMs(membership.voterIds, host, inc));
}
