/**
 * The placement rules, in order (docs/placement.md).
 *
 * Conditions select the hosts that may run a guest. Each preference then keeps the best of the remaining hosts, so an
 * affinity rule that no host can meet has no effect. Safety does not depend on placement: hosts that plan differently
 * only lose a ballot or a few seconds.
 */

import { versionHost } from "../base/state-version.ts";
import type { HostLoad } from "./host-load.ts";
import { isReadyTo } from "./obstacles.ts";
import { hashText, mix } from "./rendezvous.ts";
import { type PlacementGuest, priorityOf } from "./snapshot.ts";

export interface Condition {
  readonly name: string;
  readonly holds: (hostLoad: HostLoad, guest: PlacementGuest) => boolean;
  /** Explains why none of these hosts, which met the earlier conditions, can take the guest. */
  readonly whyNot: (hostLoads: readonly HostLoad[], guest: PlacementGuest) => string;
}

export interface Preference {
  readonly name: string;
  /** The lowest cost wins. Undefined if the preference does not apply to the guest. */
  readonly cost: (guest: PlacementGuest) => ((hostLoad: HostLoad) => number) | undefined;
  /** The explanation that is shown if this preference decided. */
  readonly why: (guest: PlacementGuest) => string;
}

/** Hosts that differ by less count as equally full, so that slightly stale adverts rarely change the plan. */
const fullnessStep = 0.05;

export function guestOrder(a: PlacementGuest, b: PlacementGuest): number {
  return priorityOf(b) - priorityOf(a) || b.memoryKib - a.memoryKib || (a.guest < b.guest ? -1 : 1);
}

/** The obstacles to the purpose `place`, in stages. A snapshot gives those that concern only the host as `closed`. */
export const conditions: readonly Condition[] = [
  {
    name: "class",
    holds: ({ of }, { placementKey, avoids }) => of.matches.has(placementKey) && avoids?.includes(of.host) !== true,
    whyNot: (_, { placementKey }) => `no other host may run it (class ${placementKey})`,
  },
  {
    name: "open",
    holds: ({ of }) => of.closed === undefined,
    whyNot: (hostLoads) =>
      joinTruncated(
        hostLoads.map(({ of }) => `${of.host} ${of.closed}`),
        "; ",
      ),
  },
  {
    name: "ready",
    holds: ({ of }, { obstacles }) => isReadyTo("place", obstacles?.[of.host]),
    whyNot: (hostLoads, { obstacles }) =>
      joinTruncated(
        hostLoads.map(({ of }) => `on ${of.host}: ${obstacles?.[of.host]?.why}`),
        "; ",
      ),
  },
  {
    name: "memory",
    holds: (hostLoad, { memoryKib }) => memoryKib === 0 || hostLoad.leftKib >= memoryKib,
    whyNot: (hostLoads, { memoryKib }) =>
      `it needs ${Math.ceil(memoryKib / 1_024)} MiB, which ${joinTruncated(
        hostLoads.map(({ of }) => of.host),
        ", ",
      )} would not have free`,
  },
];

export const affinity: readonly Preference[] = [
  {
    name: "apart",
    cost: ({ wishes: { apart } }) => apart && ((hostLoad) => hostLoad.members("apart", apart)),
    why: ({ wishes: affinity }) => `apart=${affinity.apart?.join(",")}`,
  },
  {
    name: "with",
    cost: ({ wishes: { with: groups } }) => groups && ((hostLoad) => -hostLoad.members("with", groups)),
    why: ({ wishes: affinity }) => `with=${affinity.with?.join(",")}`,
  },
  {
    name: "prefer",
    cost: ({ wishes: { prefer } }) => prefer && (({ of }) => prefer.filter((key) => !of.prefers.has(key)).length),
    why: ({ wishes: affinity }) => `prefer=${affinity.prefer?.join(",")}`,
  },
];

const fewestDrawbacks: Preference = {
  name: "drawbacks",
  cost: ({ drawbacks }) =>
    drawbacks && (({ of }) => drawbacks.reduce((sum, { host, weight }) => sum + (host === of.host ? weight : 0), 0)),
  why: ({ drawbacks = [] }) =>
    joinTruncated(
      drawbacks.map(({ host, why }) => `on ${host}: ${why}`),
      "; ",
    ),
};

/** A move that nobody needs must not make a guest's host worse in any of these respects. */
export const suitability: readonly Preference[] = [fewestDrawbacks, ...affinity];

/** Ranks the hosts that meet all conditions; earlier entries take precedence. */
export const preferences: readonly Preference[] = [
  {
    name: "not-held",
    cost:
      () =>
      ({ of }) =>
        Number(of.isHeld),
    why: () => "the other hosts are held",
  },
  ...suitability,
  {
    name: "home",
    cost: ({ home }) => (home === undefined ? undefined : ({ of }) => Number(versionHost(of.host) !== home)),
    why: () => "it last ran on that host",
  },
  {
    name: "emptiest",
    cost:
      ({ memoryKib }) =>
      (hostLoad) =>
        Math.floor(hostLoad.fullness(memoryKib) / fullnessStep),
    why: () => "it is the least loaded with this guest",
  },
  {
    // Small guests do not fill a step of a large host, and would otherwise be placed by the random tie-break alone.
    name: "share",
    cost:
      () =>
      ({ guests, share }) =>
        Math.max(0, guests.size + 1 - Math.floor(share)),
    why: () => "it has the fewest guests",
  },
  {
    name: "draw",
    cost: ({ guest }) => {
      const name = hashText(guest);
      return ({ hash }) => -mix(Math.imul(hash, 0x9e3779b1) ^ name);
    },
    why: () => "chosen at random among equals",
  },
];

/** Only priority 0 yields, and never to priority 0, so guests cannot displace each other back and forth. */
export function givesWay(running: PlacementGuest, to: PlacementGuest): boolean {
  return priorityOf(running) === 0 && priorityOf(to) > 0 && running.isPinned !== true;
}

export const placementRules = { guestOrder, conditions, preferences, givesWay };

/** The simulator weakens one of these rules at a time. */
export type PlacementRules = typeof placementRules;

function joinTruncated(texts: readonly string[], separator: string): string {
  return texts.length <= 4
    ? texts.join(separator)
    : `${texts.slice(0, 3).join(separator)} and ${texts.length - 3} more`;
}
