/**
 * Runs the hosts' own planner for guests that run nowhere and those of lost hosts. The CLI does this, so that no agent
 * spends time on simulating the loss of every host.
 */
import {
  type GuestId,
  type HostId,
  majority,
  type Placement,
  type PlacementSnapshot,
  type Plan,
  plan,
} from "@berth/claims";
import { guestHold, heldText, hostHold } from "@berth/fleet/membership/holds";
import { stoppedText } from "@berth/fleet/membership/stops";
import type { AgentSnapshot } from "../agent-snapshot.ts";
import type { GuestItem } from "../items/status-items.ts";
import { copyText, guestItemsByName } from "./fleet-guests.ts";
import { hostItems } from "./fleet-hosts.ts";
import { reachabilityByHost } from "./reachability.ts";
import { type Survival, survivalJudge } from "./survival.ts";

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
  /** Set if another host could take the guest, but only after `confirm-dead` has ended its pin. */
  readonly awaitsConfirmation?: boolean;
}

export interface FleetPlan {
  readonly guests: readonly PlannedGuest[];
  readonly hasPins: boolean;
  /** The remaining, required and total numbers of voters. With fewer than `needed`, every unpinned guest is paused. */
  readonly voters: { readonly left: number; readonly needed: number; readonly total: number };
}

/** @param without hosts assumed to fail together. If empty, each guest is planned for the loss of its own host. */
export function fleetPlan(
  snapshot: AgentSnapshot,
  placement: PlacementSnapshot,
  without: readonly HostId[] = [],
): FleetPlan {
  const pinned = snapshot.claims.guests.flatMap(({ guest: name, pinnedTo: host }) => (host ? { name, host } : []));
  const staying = new Set(pinned.map(({ name }) => name));
  // A pinned guest takes no memory on another host, unless an operator ends its pin.
  const placements = placeAll(placement, without, staying);
  const unpinned = staying.size > 0 ? placeAll(placement, without, new Set()) : placements;
  const voters = votersLeft(snapshot, new Set(without));
  const lease = { voters: snapshot.claims.config.voters.map(({ host }) => host), voters_needed: voters.needed };
  const judge = survivalJudge({ hosts: hostItems(snapshot), lease, guests: { pinned } });
  const unknown = { host: null, why: `the policy of ${snapshot.self} does not say where it may run` };
  const guests = [...guestItemsByName(snapshot)].flatMap(([guest, items]): PlannedGuest[] => {
    const host = hostOf(items);
    if (!wantsToRun(items) || (without.length > 0 && host !== null && !without.includes(host))) return [];
    const now = [...new Set(items.map(copyText))].join("; ");
    const stopped = items[0]?.stopped;
    if (stopped !== undefined) return [{ guest, now, host, next: null, why: stoppedText(stopped), isStopped: true }];
    const copy = host === null ? undefined : (items.find((each) => each.host === host) ?? items[0]);
    const placed = (staying.has(guest) ? unpinned : placements).get(guest) ?? unknown;
    const { why, ...outcome } = copy ? outcomeOf(placed, copy, judge(copy)) : { next: placed.host, why: placed.why };
    const hold = guestHold(snapshot.claims, guest) ?? (host === null ? undefined : hostHold(snapshot.claims, host));
    return [{ guest, now, host, ...outcome, why: hold === undefined ? why : `${why}; but ${heldText(hold)}` }];
  });
  return { guests, voters, hasPins: staying.size > 0 };
}

/**
 * Corrects a placement by what the planner does not consider. A hold and a lost quorum only delay a failover, so they
 * are shown beside the planned host.
 */
function outcomeOf(
  { host: next, why }: Placement,
  { owner, failover }: GuestItem,
  { cause, reason }: Survival,
): Pick<PlannedGuest, "next" | "why" | "awaitsConfirmation"> {
  if (cause === "pin" && next === null) return { next, why: `it is pinned to ${owner}; ${why}` };
  if (cause === "pin") {
    const remedy = `if that host is off, \`berth confirm-dead ${owner}\` lets it start on ${next}`;
    return { next: null, why: `it is pinned to ${owner}; ${remedy}`, awaitsConfirmation: true };
  }
  const isRefused = cause === "hosts" && failover?.obstacles.some(({ host }) => host === next);
  return isRefused ? { next: null, why: reason } : { next, why };
}

/** Plans all guests but those that are `staying`. */
function placeAll(placement: PlacementSnapshot, without: readonly HostId[], staying: ReadonlySet<GuestId>): Plan {
  const place = (lost: readonly (HostId | null)[]) =>
    plan(
      { ...placement, hosts: placement.hosts.filter(({ host }) => !lost.includes(host)) },
      placement.guests.filter(({ guest, host }) => lost.includes(host) && !staying.has(guest)),
    );
  // Unplaced guests are planned together with those of the lost hosts, since they compete for the same capacity.
  if (without.length > 0) return place([null, ...without]);
  return new Map([...new Set(placement.guests.map(({ host }) => host))].flatMap((host) => [...place([host])]));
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
