/** What a plan is made from: the hosts, and where each guest is. Every host has the same books once it has heard the same. */
import type { StartObstacle } from "../events.ts";
import type { AffinityRules, GuestId, HostId } from "../types.ts";

/** The priority of a guest whose promise names none. */
export const usualPriority = 50;

/** One host. */
export interface PlacementHost {
  readonly host: HostId;
  readonly weight: number;
  /** What guests there may be promised together; infinity where memory is no limit. */
  readonly capacityKib: number;
  /** What is neither used nor promised, by its own word. */
  readonly freeKib: number;
  /** Placement keys that hold there. */
  readonly matches: ReadonlySet<string>;
  /** Classes that guests prefer and that hold there. */
  readonly prefers: ReadonlySet<string>;
  /** Why it takes no guests now, such as "is being drained"; undefined when it does. */
  readonly closed: string | undefined;
  readonly isHeld: boolean;
}

/** One guest that policy wants somewhere, or that a host still has. */
export interface PlacementGuest {
  readonly guest: GuestId;
  readonly placementKey: string;
  readonly memoryKib: number;
  readonly wishes: AffinityRules;
  /** Where it is, or is going to; null when nowhere. */
  readonly host: HostId | null;
  /** That host does not count it yet. */
  readonly isExpected?: boolean;
  /** Hosts that are not asked for it. */
  readonly avoids?: readonly HostId[];
  /** By host: why that host cannot start it. */
  readonly obstacles?: Readonly<Record<HostId, Omit<StartObstacle, "guest">>>;
  /** It is neither moved for balance nor stopped for another guest. */
  readonly isPinned?: boolean;
}

/** The fleet as one host knows it. */
export interface PlacementSnapshot {
  readonly hosts: readonly PlacementHost[];
  readonly guests: readonly PlacementGuest[];
}

/** 0 to 99. */
export function priorityOf(guest: { readonly wishes?: AffinityRules } | undefined): number {
  return guest?.wishes?.priority ?? usualPriority;
}

/** The guest as placement sees it for a live migration, which brings local disks along. */
export function migratingLive(guest: PlacementGuest): PlacementGuest {
  if (guest.obstacles === undefined) return guest;
  const left = Object.entries(guest.obstacles).filter(([, { kind }]) => kind !== "local-data");
  return { ...guest, obstacles: Object.fromEntries(left) };
}
