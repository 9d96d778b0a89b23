/**
 * The input of a plan: the hosts, and where each guest is. Hosts that have received the same adverts build the same
 * snapshot. The agent's API serves it, so the field names are fixed; `wishes` holds the affinity rules.
 */

import type { Drawback, StartObstacle } from "../base/events.ts";
import type { AffinityRules, GuestId, HostId } from "../base/types.ts";
import { isReadyTo } from "./obstacles.ts";

const defaultPriority = 50;

export interface PlacementHost {
  readonly host: HostId;
  readonly weight: number;
  /** Limit on the total memory of the host's guests; infinity if there is none. */
  readonly capacityKib: number;
  /** Memory that is neither used nor promised, as advertised by the host. */
  readonly freeKib: number;
  readonly matches: ReadonlySet<string>;
  /** The classes that guests prefer and that the host matches. */
  readonly prefers: ReadonlySet<string>;
  /** Why the host takes no guests, such as "is being drained"; undefined if it does. */
  readonly closed: string | undefined;
  readonly isHeld: boolean;
}

/** A guest that policy wants somewhere, or that a host still has. */
export interface PlacementGuest {
  readonly guest: GuestId;
  readonly placementKey: string;
  readonly memoryKib: number;
  readonly wishes: AffinityRules;
  /** The guest's current host or destination; null if it has none. */
  readonly host: HostId | null;
  /** The host's advertised load does not include the guest yet. */
  readonly isExpected?: boolean;
  readonly avoids?: readonly HostId[];
  /** The last host of a guest that has been kept off since it ran there. */
  readonly home?: HostId;
  /** Why the guest cannot start, by host. */
  readonly obstacles?: Readonly<Record<HostId, Omit<StartObstacle, "guest">>>;
  readonly drawbacks?: readonly Drawback[];
  /** The guest is neither moved for balance nor stopped for another guest. */
  readonly isPinned?: boolean;
}

export interface PlacementSnapshot {
  readonly hosts: readonly PlacementHost[];
  readonly guests: readonly PlacementGuest[];
}

/** 0 to 99. */
export function priorityOf(guest: { readonly wishes?: AffinityRules } | undefined): number {
  return guest?.wishes?.priority ?? defaultPriority;
}

/** The guest as placement sees it for a live migration, which brings local disks along. */
export function migratingLive(guest: PlacementGuest): PlacementGuest {
  if (guest.obstacles === undefined) return guest;
  const left = Object.entries(guest.obstacles).filter(([, found]) => !isReadyTo("migrate", found));
  return { ...guest, obstacles: Object.fromEntries(left) };
}
