/**
 * Runs the hosts' own planner for guests that run nowhere and those of lost hosts. The CLI does this, so that no agent
 * spends time on simulating the loss of every host.
 */
import { type GuestId, type HostId, majority, type PlacementSnapshot, type Plan, plan, planLoss } from "@berth/claims";
import { guestHold, heldText, hostHold } from "../../membership/holds.ts";
import { stoppedText } from "../../membership/stops.ts";
import type { AgentSnapshot } from "../agent-snapshot.ts";
import type { GuestItem } from "../items/status-items.ts";
import { copyText, guestItemsByName } from "./fleet-guests.ts";
import { reachabilityByHost } from "./reachability.ts";

export interface PlannedGuest {
  readonly guest: GuestId;
  readonly now: string;
  /** The host that has the guest, or null if there is none. */
  readonly host: HostId | null;
  /** The host that takes the guest if its current host is lost, or now if it runs nowhere. Null if no host can. */
  readonly next: HostId | null;
  /** Why no host can take the guest, or another remark. */
  readonly why: string;
  /** Set if `berth stop` keeps the guest off, so that it needs no host. */
  readonly isStopped?: boolean;
}

export interface FleetPlan {
  readonly guests: readonly PlannedGuest[];
  /** The remaining, required and total numbers of voters. With fewer than `needed`, every guest is paused. */
  readonly voters: { readonly left: number; readonly needed: number; readonly total: number };
}

/** @param without hosts assumed to fail together. If empty, each guest is planned for the loss of its own host. */
export function fleetPlan(
  snapshot: AgentSnapshot,
  placement: PlacementSnapshot,
  without: readonly HostId[] = [],
): FleetPlan {
  const placements = without.length > 0 ? withUnplaced(placement, without) : eachLoss(placement);
  const unknown = { host: null, why: `the policy of ${snapshot.self} does not say where it may run` };
  const guests = [...guestItemsByName(snapshot)].flatMap(([guest, items]): PlannedGuest[] => {
    const host = hostOf(items);
    if (!wantsToRun(items) || (without.length > 0 && host !== null && !without.includes(host))) return [];
    const { host: next, why } = placements.get(guest) ?? unknown;
    const hold = guestHold(snapshot.claims, guest) ?? (host === null ? undefined : hostHold(snapshot.claims, host));
    const now = [...new Set(items.map(copyText))].join("; ");
    const stopped = items[0]?.stopped;
    if (stopped !== undefined) return [{ guest, now, host, next: null, why: stoppedText(stopped), isStopped: true }];
    return [{ guest, now, host, next, why: hold === undefined ? why : `${why}; but ${heldText(hold)}` }];
  });
  return { guests, voters: votersLeft(snapshot, new Set(without)) };
}

/** Unplaced guests are planned together with those of the lost hosts, since they compete for the same capacity. */
function withUnplaced({ hosts, guests }: PlacementSnapshot, lost: readonly HostId[]): Plan {
  const left = hosts.filter(({ host }) => !lost.includes(host));
  return plan(
    { hosts: left, guests },
    guests.filter(({ host }) => host === null || lost.includes(host)),
  );
}

function eachLoss(placement: PlacementSnapshot): Plan {
  const owners = new Set(placement.guests.flatMap(({ host }) => host ?? []));
  return new Map([...withUnplaced(placement, []), ...[...owners].flatMap((host) => [...planLoss(placement, [host])])]);
}

function wantsToRun(items: readonly GuestItem[]): boolean {
  return items.some(({ promised, state, protected: isProtected }) =>
    promised === null || promised === "elsewhere"
      ? isProtected && state !== "off"
      : promised !== "down" && promised !== "delete",
  );
}

/** Returns a guest's host, preferring its owner, which is the host that resumes it after a pause. */
function hostOf(items: readonly GuestItem[]): HostId | null {
  return items.find(({ owner }) => owner !== null)?.owner ?? items.find(({ host }) => host !== null)?.host ?? null;
}

function votersLeft(snapshot: AgentSnapshot, lost: ReadonlySet<HostId>): FleetPlan["voters"] {
  const { voters } = snapshot.claims.config;
  const reachability = reachabilityByHost(snapshot);
  const left = voters.filter(({ host }) => !lost.has(host) && reachability.get(host)?.isReachable === true).length;
  return { left, needed: majority(voters.length), total: voters.length };
}
