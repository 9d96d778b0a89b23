/**
 * Withholds the first claim of a guest while another host may be running it. An empty register shows only that no lease
 * covers the guest. A copy that predates its promise keeps running however long its host is silent, so only that host's
 * report, its removal or an operator's `confirm-dead` shows that the guest is not there. The same holds for a guest that
 * was claimed before and has run unmanaged since.
 */
import type { Now } from "../../base/time.ts";
import type { HostId, PromisedGuest } from "../../base/types.ts";
import { guestKey } from "../../formats/messages.ts";
import type { ControllerContext } from "../context.ts";
import { verifyIntervalMs } from "../state/known-claim.ts";
import { setPhase } from "../state/phase.ts";
import { type GuestState, isActive } from "../state.ts";
import { verifyClaim } from "./claim-verification.ts";
import { isFresh } from "./copies.ts";

const pollMs = 1_000;
/** A live host gets this long to claim its paused copy. It never does if it may not run the guest. */
const pausedCopyMs = 30_000;

/** Returns true, and sets the guest's phase, if the guest must not be claimed here yet. */
export function awaitsReport(context: ControllerContext, g: GuestState, promise: PromisedGuest, now: Now): boolean {
  const { here, startupBarrier, claimant } = context;
  const host = promise.wanted === "down" ? undefined : possibleHost(context, g, promise, now);
  if (host === undefined) return false;
  here.awaitedHosts.set(g.guest, host);
  setPhase(g, isActive(g) ? "suspended" : "idle", waitText(context, host, g));
  // The silent host may have claimed the guest without this host's knowledge. The guest then fails over as usual.
  const readMs = g.lastVerifiedMs === 0 ? startupBarrier.endsMs : g.lastVerifiedMs + verifyIntervalMs;
  if (readMs <= now.bootMs && !claimant.isProposing(g.guest)) verifyClaim(context, g, now);
  context.wakeGuest(g, now.bootMs + pollMs);
  return true;
}

/** Returns another host that may be running the guest without a claim. */
export function possibleHost(
  context: ControllerContext,
  g: GuestState,
  promise: PromisedGuest,
  now: Now,
): HostId | undefined {
  const { here, gossip, rules, startupBarrier } = context;
  const isFirst = rules.isFirstClaim(g.known?.epoch ?? 0, context.isNameReused(g.guest));
  return startupBarrier.others.find(
    ({ host }) =>
      (rules.awaitsUnmanagedCopy(mayRunUnmanaged(context, host, g, now)) ||
        (isFirst && mayRun(context, host, g, promise, now))) &&
      (here.confirmedOff.get(host) ?? 0) < (gossip.store.hosts.get(host)?.inc ?? 1),
  )?.host;
}

/** Ends the wait for unmanaged copies once the guest has a live owner again. */
export function noteOwner(context: ControllerContext, { guest, known }: GuestState, now: Now): void {
  if (typeof known?.owner !== "string") return;
  const { owner, epoch } = known;
  const isAdvertised = context.gossip.store.guest(guest).get(owner)?.owner === owner;
  if (isAdvertised && (owner === context.self || isFresh(context, owner, now)))
    context.reports.onOwned(guest, epoch, now);
}

function mayRunUnmanaged(context: ControllerContext, host: HostId, { guest, known }: GuestState, now: Now): boolean {
  const epoch = context.reports.unmanagedEpoch(host, guest);
  if (epoch === undefined || (typeof known?.owner === "string" && known.epoch > epoch)) return false;
  return context.gossip.store.guest(guest).get(host)?.state !== "paused" || !isFresh(context, host, now);
}

function waitText({ reports }: ControllerContext, host: HostId, { guest }: GuestState): string {
  const command = `\`berth confirm-dead ${host}\``;
  if (reports.listsOnFormerMachine(host, guest))
    return `it may be running on another machine that reported it as ${host}; if that machine is off, drain ${host}, stop its agent and run ${command}`;
  const hasCopy = reports.lists(host, guest) || reports.unmanagedEpoch(host, guest) !== undefined;
  const why = hasCopy ? "last reported a copy of it" : "has not reported its domains";
  return `it may be running on ${host}, which ${why}; if ${host} is off, ${command} ends the wait`;
}

function mayRun(context: ControllerContext, host: HostId, g: GuestState, promise: PromisedGuest, now: Now): boolean {
  const { reports, rules } = context;
  if (reports.lists(host, g.guest)) return rules.awaitsReportedCopy(!isLeftPaused(context, host, g, now));
  if (promise.hasNoEarlierCopy === true || (g.known?.epoch ?? 0) > 0) return false;
  return rules.awaitsReport(!reports.hasReported(host) || (reports.isArriving(host) && isFresh(context, host, now)));
}

/** Whether a live agent keeps its copy paused, and has had time to claim it or competes with a copy on this host. */
function isLeftPaused(context: ControllerContext, host: HostId, g: GuestState, now: Now): boolean {
  const { gossip, reports } = context;
  if (reports.listsOnFormerMachine(host, g.guest)) return false;
  const advert = gossip.store.guest(g.guest).get(host);
  if (advert?.state !== "paused" || !advert.promised || !isFresh(context, host, now)) return false;
  return isActive(g) || now.bootMs >= (gossip.arrivedMs(host, guestKey(g.guest)) ?? 0) + pausedCopyMs;
}
