/**
 * Decides whether a host can take a guest, for placement, commands, explanations and findings alike
 * (docs/placement.md). A caller states the conditions that it knows to hold, and its purpose selects those that count.
 * A host's checks of its own lease and dead-man are safety rules, and are not part of this table.
 */

import type { StartObstacle } from "../base/events.ts";
import { decodeHostAdvert } from "../formats/host-adverts.ts";
import type { HostAdvert } from "../formats/messages.ts";

/** In the order in which they are reported. */
const obstacles = [
  "unreachable",
  "unreported",
  "witness",
  "unpromised",
  "down",
  "stopped",
  "guarded",
  "class",
  "image",
  "shutdown",
  "draining",
  "cordoned",
  "held",
  "hypervisor",
  "lease",
  "late",
  "unready",
  "local-data",
  "unknown",
  "unchecked",
  "memory",
] as const;

export type Obstacle = (typeof obstacles)[number];

/** The obstacles that are known to hold for a host and a guest. */
export type Conditions = { readonly [Each in Obstacle]?: boolean | undefined };

const ineligible = ["witness", "unpromised", "down", "stopped", "guarded", "class", "image", "hypervisor"] as const;
const closed = ["draining", "cordoned"] as const;
const unavailable = ["unreachable", "lease", "late"] as const;
/** A live migration brings the local disks along. */
const cannotReceive = ["unready", "unknown"] as const;
/** `unchecked` is not among these: a first check takes milliseconds, and all hosts must compute the same plan. */
const cannotStart = [...cannotReceive, "local-data"] as const;
const destination = [...ineligible, ...closed, ...unavailable, "memory"] as const;

const purposes = {
  /** A plan finds a host for a guest that has none. A held host is its last choice, but is better than no host. */
  place: [...destination, ...cannotStart],
  /** A host claims a guest in order to start it. The plan has considered its memory. */
  claim: [...ineligible, ...closed, "shutdown", ...cannotStart, "unchecked"],
  /** An owner shuts its guest down for the host, or migrates it there. */
  restart: [...destination, "unreported", "held", ...cannotStart],
  migrate: [...destination, "unreported", "held", ...cannotReceive],
  /** A host accepts a migration, whose source has checked the host's readiness. */
  arrive: [...ineligible, ...closed, "shutdown", "held", "memory"],
  /** Status lists the reachable hosts to which a guest could fail over. Another finding covers their memory. */
  failover: [...closed, "hypervisor", ...cannotStart],
  // The rest validate the commands of these names, which check holds separately.
  release: [...destination, ...cannotStart, "unchecked"],
  drain: [...destination, ...cannotReceive],
  /** The owner's plan of the migration reports readiness in more detail. */
  move: destination,
  /** A takeover overrides a cordon and the memory limit. */
  takeover: ["unreachable", ...ineligible, "draining", ...cannotStart, "unchecked"],
  "accept-data": ["unreachable", ...ineligible],
} as const satisfies Record<string, readonly Obstacle[]>;

export type Purpose = keyof typeof purposes;
export type ObstacleTo<P extends Purpose> = (typeof purposes)[P][number];

function prevents(purpose: Purpose, obstacle: Obstacle): boolean {
  return purposes[purpose].some((each) => each === obstacle);
}

/** Returns the first of the conditions that keeps the host from taking the guest, or undefined if it can. */
export function obstacleTo<P extends Purpose>(purpose: P, conditions: Conditions): ObstacleTo<P> | undefined {
  return obstacles.find((each): each is ObstacleTo<P> => conditions[each] === true && prevents(purpose, each));
}

/** Returns what a host's advert shows. Its placement keys do not tell a missing class from a missing image. */
export function advertisedConditions(advert: HostAdvert | undefined, placementKey?: string): Conditions {
  if (advert === undefined) return { unreported: true };
  const { matches, isDraining, isCordoned, hypervisor, leased } = decodeHostAdvert(advert);
  return {
    class: placementKey !== undefined && !matches.has(placementKey),
    draining: isDraining,
    cordoned: isCordoned,
    hypervisor: !hypervisor,
    lease: !leased,
  };
}

/** Returns what a host's readiness check has found. */
export function readinessConditions(found: Pick<StartObstacle, "kind"> | undefined): Conditions {
  return found === undefined ? {} : { [found.kind ?? "unready"]: true };
}

export function isReadyTo(purpose: Purpose, found: Pick<StartObstacle, "kind"> | undefined): boolean {
  return found === undefined || !prevents(purpose, found.kind ?? "unready");
}
