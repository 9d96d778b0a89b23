/**
 * Where a guest goes: the rules in order (docs/placement.md).
 *
 * Conditions leave the hosts that may have it. Each preference then keeps the best of those that are left, so a wish that no host can meet changes nothing.
 * Safety needs none of this: hosts that plan differently lose a ballot or some seconds.
 */

import type { HostLoad } from "./host-load.ts";
import { hashText, mix } from "./rendezvous.ts";
import { type PlacementGuest, priorityOf } from "./snapshot.ts";

/** What must hold of a host. */
export interface Condition {
  readonly name: string;
  readonly holds: (room: HostLoad, guest: PlacementGuest) => boolean;
  /** Why none of these hosts, which met the conditions before, can have it. */
  readonly whyNot: (rooms: readonly HostLoad[], guest: PlacementGuest) => string;
}

/** What makes one host better than another. */
export interface Preference {
  readonly name: string;
  /** The lowest wins; undefined where it says nothing of this guest. */
  readonly cost: (guest: PlacementGuest) => ((room: HostLoad) => number) | undefined;
  /** Said where it decided. */
  readonly why: (guest: PlacementGuest) => string;
}

/** Hosts that differ by less count as equally full: news that is a moment old then rarely changes the plan. */
const fullnessStep = 0.05;

/** Who is placed first: priority, then the largest, then the name. */
export function guestOrder(a: PlacementGuest, b: PlacementGuest): number {
  return priorityOf(b) - priorityOf(a) || b.memoryKib - a.memoryKib || (a.guest < b.guest ? -1 : 1);
}

/** May it be there? */
export const conditions: readonly Condition[] = [
  {
    name: "class",
    holds: ({ of }, { placementKey, avoids }) => of.matches.has(placementKey) && avoids?.includes(of.host) !== true,
    whyNot: (_, { placementKey }) => `no other host may run it (class ${placementKey})`,
  },
  {
    name: "open",
    holds: ({ of }) => of.closed === undefined,
    whyNot: (rooms) =>
      some(
        rooms.map(({ of }) => `${of.host} ${of.closed}`),
        "; ",
      ),
  },
  {
    name: "ready",
    holds: ({ of }, { obstacles }) => obstacles?.[of.host] === undefined,
    whyNot: (rooms, { obstacles }) =>
      some(
        rooms.map(({ of }) => `on ${of.host}: ${obstacles?.[of.host]?.why}`),
        "; ",
      ),
  },
  {
    name: "memory",
    holds: (room, { memoryKib }) => memoryKib === 0 || room.leftKib >= memoryKib,
    whyNot: (rooms, { memoryKib }) =>
      `it needs ${Math.ceil(memoryKib / 1_024)} MiB, which ${some(
        rooms.map(({ of }) => of.host),
        ", ",
      )} would not have free`,
  },
];

/** What its promise wishes. */
export const wishes: readonly Preference[] = [
  {
    name: "apart",
    cost: ({ wishes: { apart } }) => apart && ((room) => room.members("apart", apart)),
    why: ({ wishes }) => `apart=${wishes.apart?.join(",")}`,
  },
  {
    name: "with",
    cost: ({ wishes: { with: groups } }) => groups && ((room) => -room.members("with", groups)),
    why: ({ wishes }) => `with=${wishes.with?.join(",")}`,
  },
  {
    name: "prefer",
    cost: ({ wishes: { prefer } }) => prefer && (({ of }) => prefer.filter((key) => !of.prefers.has(key)).length),
    why: ({ wishes }) => `prefer=${wishes.prefer?.join(",")}`,
  },
];

/** Which of the hosts that may? */
export const preferences: readonly Preference[] = [
  {
    name: "not-held",
    cost:
      () =>
      ({ of }) =>
        Number(of.isHeld),
    why: () => "the others are held",
  },
  ...wishes,
  {
    name: "emptiest",
    cost:
      ({ memoryKib }) =>
      (room) =>
        Math.floor(room.fullness(memoryKib) / fullnessStep),
    why: () => "it is the least loaded with this guest",
  },
  {
    // Small guests fill no step of a large host, and would all go where the draw sends them.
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

/** A running guest is stopped for another only if its priority is 0, and never for one of that priority: so nothing goes to and fro. */
export function givesWay(running: PlacementGuest, to: PlacementGuest): boolean {
  return priorityOf(running) === 0 && priorityOf(to) > 0 && running.isPinned !== true;
}

/** All of the above. */
export const placementRules = { guestOrder, conditions, preferences, givesWay };

/** Their shape; the simulator weakens one at a time. */
export type PlacementRules = typeof placementRules;

function some(texts: readonly string[], between: string): string {
  return texts.length <= 4 ? texts.join(between) : `${texts.slice(0, 3).join(between)} and ${texts.length - 3} more`;
}
