/**
 * Where guests would go: those that run nowhere now, and those of hosts that are lost. It is the plan that hosts make themselves, from the books of
 * one of them. The command works it out, so that no agent spends its time on every host's loss.
 */
import { type GuestId, type HostId, majority, type PlacementSnapshot, type Plan, plan, planLoss } from "@berth/claims";
import { guestHold, heldText, hostHold } from "../../membership/holds.ts";
import { stoppedText } from "../../membership/stops.ts";
import type { AgentSnapshot } from "../agent-snapshot.ts";
import type { GuestItem } from "../items/status-items.ts";
import { copyText, guestItemsByName } from "./fleet-guests.ts";
import { reachabilityByHost } from "./reachability.ts";

export { balance } from "@berth/claims";

/** One guest that policy wants to run. */
export interface PlannedGuest {
  readonly guest: GuestId;
  /** Where it is now, in words. */
  readonly now: string;
  /** The host that has it; null where none does. */
  readonly host: HostId | null;
  /** Who takes it when that host is lost, or now where it runs nowhere; null: no host. */
  readonly next: HostId | null;
  /** Why no host, or what else is to be known. */
  readonly why: string;
  /** `berth stop` keeps it off, so it needs no host. */
  readonly isStopped?: boolean;
}

/** What becomes of the fleet. */
export interface FleetPlan {
  readonly guests: readonly PlannedGuest[];
  /** Voters that are left of all, and how many a lease needs: with fewer every guest is paused. */
  readonly voters: { readonly left: number; readonly needed: number; readonly total: number };
}

/**
 * @param without hosts that are lost together. Without any: each guest is shown with who takes it when its own host is lost
 */
export function fleetPlan(
  snapshot: AgentSnapshot,
  books: PlacementSnapshot,
  without: readonly HostId[] = [],
): FleetPlan {
  const places = without.length > 0 ? withHomeless(books, without) : eachLoss(books);
  const unknown = { host: null, why: `the policy of ${snapshot.self} does not say where it may run` };
  const guests = [...guestItemsByName(snapshot)].flatMap(([guest, items]): PlannedGuest[] => {
    const host = hostOf(items);
    if (!wantsToRun(items) || (without.length > 0 && host !== null && !without.includes(host))) return [];
    const { host: next, why } = places.get(guest) ?? unknown;
    const hold = guestHold(snapshot.claims, guest) ?? (host === null ? undefined : hostHold(snapshot.claims, host));
    const now = [...new Set(items.map(copyText))].join("; ");
    const stopped = items[0]?.stopped;
    if (stopped !== undefined) return [{ guest, now, host, next: null, why: stoppedText(stopped), isStopped: true }];
    return [{ guest, now, host, next, why: hold === undefined ? why : `${why}; but ${heldText(hold)}` }];
  });
  return { guests, voters: votersLeft(snapshot, new Set(without)) };
}

/** Guests that have no host now ask for the same room. */
function withHomeless({ hosts, guests }: PlacementSnapshot, lost: readonly HostId[]): Plan {
  const left = hosts.filter(({ host }) => !lost.includes(host));
  return plan(
    { hosts: left, guests },
    guests.filter(({ host }) => host === null || lost.includes(host)),
  );
}

function eachLoss(books: PlacementSnapshot): Plan {
  const owners = new Set(books.guests.flatMap(({ host }) => host ?? []));
  return new Map([...withHomeless(books, []), ...[...owners].flatMap((host) => [...planLoss(books, [host])])]);
}

/** Those that run, and those that should. */
function wantsToRun(items: readonly GuestItem[]): boolean {
  return items.some(({ promised, state, protected: isProtected }) =>
    promised === null || promised === "elsewhere"
      ? isProtected && state !== "off"
      : promised !== "down" && promised !== "delete",
  );
}

/** Its owner, where one is known: that is who starts it again after a pause. */
function hostOf(items: readonly GuestItem[]): HostId | null {
  return items.find(({ owner }) => owner !== null)?.owner ?? items.find(({ host }) => host !== null)?.host ?? null;
}

function votersLeft(snapshot: AgentSnapshot, lost: ReadonlySet<HostId>): FleetPlan["voters"] {
  const { voters } = snapshot.claims.config;
  const heard = reachabilityByHost(snapshot);
  const left = voters.filter(({ host }) => !lost.has(host) && heard.get(host)?.heard === true).length;
  return { left, needed: majority(voters.length), total: voters.length };
}
