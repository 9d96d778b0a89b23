/** An incoming copy stays paused until it is claimed, after the owner confirms the migration, or is destroyed. */

import { type ArrivalEvent, slowHandoverMs } from "../base/move-state.ts";
import type { Now } from "../base/time.ts";
import type { GuestId, HostId } from "../base/types.ts";
import { guestKey } from "../formats/messages.ts";
import { force } from "../guests/actions.ts";
import { claimDueMs } from "../guests/claiming/absent.ts";
import { mayAdopt, ownConditions } from "../guests/claiming/candidates.ts";
import { obstacleOn } from "../guests/claiming/readiness.ts";
import { type ControllerContext, memoryLeftKib } from "../guests/context.ts";
import {
  type Arrival,
  abortArrival,
  beginArrival,
  endArrival,
  endTransfer,
  restartConfirmationTimeout,
} from "../guests/state/arrival.ts";
import { allowProposal } from "../guests/state/candidacy.ts";
import { setPhase } from "../guests/state/phase.ts";
import { effectivePromise, type GuestState, isActive, ownerOf } from "../guests/state.ts";
import { type Obstacle, obstacleTo } from "../placement/obstacles.ts";

const confirmationPollMs = 1_000;
/** Timeout for the owner's confirmation. The copy may hold disk locks that the owner needs to restart the guest. */
const confirmationTimeoutMs = 8_000;
/** A process that was being created when the migration failed appears within this time. */
const lingerMs = 1_000;

/** Returns why this host refuses an incoming migration of the guest; undefined if it accepts. */
export function refusesArrival(context: ControllerContext, guest: GuestId, from: HostId, now: Now): string | undefined {
  const { self, here, all, claimant } = context;
  const g = all.get(guest);
  const promise = g?.promise;
  if (g === undefined || promise === undefined || promise.wanted === "down")
    return `the policy of ${self} does not want it to run`;
  if (promise.mode !== "quorum") return "in gossip mode there are no voters to transfer its claim";
  const obstacle = obstacleTo("arrive", {
    ...ownConditions(context, promise),
    ...(!here.observedOnce && { image: true }),
    memory: !context.rules.fitsOwnBooks(memoryLeftKib(here), promise.memoryKib),
  });
  const lacksClass = `class ${promise.placementKey} is not defined on ${self}`;
  const texts: Partial<Record<Obstacle, string>> = {
    guarded: lacksClass,
    class: lacksClass,
    shutdown: `${self} is shutting down`,
    draining: `${self} is being drained`,
    cordoned: `${self} is cordoned`,
    held: `${self} is held`,
    hypervisor: `the hypervisor of ${self} is not responding`,
  };
  // Memory is reported last, because an earlier copy of the guest may be what uses it.
  if (obstacle !== undefined && obstacle !== "memory")
    return texts[obstacle] ?? `hypervisor or definition is missing on ${self}`;
  if (!mayAdopt(context, now)) return `${self} has no lease, or its dead-man or hypervisor is not responding`;
  if (
    isActive(g) ||
    g.arrival !== undefined ||
    g.action !== undefined ||
    g.claim.is !== "free" ||
    claimant.isProposing(guest)
  )
    return `${self} is still busy with an earlier copy or claim of it`;
  if (g.known?.owner !== from) return `${self} does not know yet that ${from} owns it`;
  return obstacle && `${self} does not have enough free memory`;
}

export function onArrival(context: ControllerContext, event: ArrivalEvent, now: Now): void {
  const g = context.all.get(event.guest);
  if (g === undefined) return;
  context.touch(g);
  if (event.kind === "arrival-over") {
    if (g.arrival?.ticket !== event.ticket) return;
    endTransfer(g.arrival, now);
    if (event.failed) drop(context, g, g.arrival, "the migration failed", now);
    return;
  }
  if (refusesArrival(context, g.guest, event.from, now) !== undefined) return;
  const { inc } = context.holder.identity;
  // The source holds the guest's UUID and disks, so a conflict that this host once saw is over.
  context.claimant.forgetConflict(g.guest);
  beginArrival(g, {
    from: event.from,
    pausedByHand: event.pausedByHand === true,
    ticket: context.claimant.newRunName(),
    sourceRun: context.gossip.store.get(event.from, "host")?.life,
    inc,
  });
  allowProposal(g);
  context.feedChanged();
}

/** Evaluates a guest that may be migrating to this host. Returns false if it is not. */
export function evaluateArrival(context: ControllerContext, g: GuestState, now: Now): boolean {
  const { arrival } = g;
  if (arrival === undefined) return false;
  // `virsh migrate` resumes the guest on arrival.
  if (g.observed?.state === "running") force(context, g, "suspend", "its claim has not been transferred yet", now);
  const why = reasonToDrop(context, g, arrival, now);
  if (why !== undefined) drop(context, g, arrival, why, now);
  if (arrival.dropped !== undefined) return removeDroppedCopy(context, g, arrival.dropped, now);
  setPhase(g, "arriving", `migrating here from ${arrival.from}`);
  // Restart the timeout while this host has no lease, because it cannot read the register.
  if (!context.holder.isLeased(now)) restartConfirmationTimeout(arrival, now);
  const askedMs = Math.min(
    (arrival.transferEndedMs ?? Number.POSITIVE_INFINITY) + confirmationPollMs,
    claimDueMs(context, g),
  );
  const atMs = Math.max(isConfirmed(g, arrival) ? 0 : askedMs, g.nextTryMs);
  if (atMs <= now.bootMs && mayAdopt(context, now)) claim(context, g, arrival);
  context.wakeGuest(g, Math.min(now.bootMs + confirmationPollMs, atMs > now.bootMs ? atMs : Number.POSITIVE_INFINITY));
  return true;
}

/** Without the ticket the guest must boot here, so a host that cannot start it needs the ticket and fences nobody. */
function claim(context: ControllerContext, g: GuestState, { ticket }: Arrival): void {
  const mayBoot = g.promise?.eligible === true && g.promise.mode === "quorum";
  const needsTicket = !mayBoot || !context.rules.claimsDespite(obstacleOn(context, context.self, g.guest)?.why);
  const owner = needsTicket ? undefined : ownerOf(g);
  context.claimant.propose(g.guest, { kind: "claim", evenIfReserved: false, ticket, needsTicket }, owner);
}

function isConfirmed({ known }: GuestState, { ticket }: Arrival): boolean {
  return known?.run.name === ticket;
}

function reasonToDrop(context: ControllerContext, g: GuestState, arrival: Arrival, now: Now): string | undefined {
  // A guest that leaves policy or changes its mode keeps running, and this copy may already be its only one.
  if ((effectivePromise(g)?.wanted ?? "down") === "down") return "its promise has changed";
  // After a `reset-quorum` the register may no longer show whether another host ran the guest since the confirmation.
  if (context.here.clearing || arrival.inc !== context.holder.identity.inc) return "this host was fenced";
  const taken = context.claimant.conflictOf(g.guest);
  if (isConfirmed(g, arrival)) return taken;
  if (g.known?.owner !== arrival.from) return "its claim went to another host";
  const isLate =
    arrival.transferEndedMs !== undefined && now.bootMs - arrival.transferEndedMs >= timeoutMs(context, g, arrival);
  return isLate && context.rules.dropsUnvouched()
    ? `${arrival.from} never confirmed that the migration completed`
    : undefined;
}

/** A source that has neither restarted nor reported the guest since may still be writing its release to a slow disk. */
function timeoutMs(
  { gossip }: ControllerContext,
  g: GuestState,
  { from, sourceRun, transferEndedMs }: Arrival,
): number {
  if (!isActive(g)) return confirmationTimeoutMs;
  const { guest } = g;
  const isReported = (gossip.arrivedMs(from, guestKey(guest)) ?? 0) > (transferEndedMs ?? 0);
  const continues = isReported && gossip.store.guest(guest).get(from)?.state === "running";
  return continues || gossip.store.get(from, "host")?.life !== sourceRun ? confirmationTimeoutMs : slowHandoverMs;
}

function drop({ outbox }: ControllerContext, { guest }: GuestState, arrival: Arrival, why: string, now: Now): void {
  if (arrival.dropped !== undefined) return;
  abortArrival(arrival, why, now);
  const text = `migration of ${guest} from ${arrival.from} aborted: ${why}`;
  outbox.log({ level: "warning", code: "ARRIVAL_DROPPED", guest, text });
}

/** Destroys an abandoned copy. Returns true while its process may still exist or appear. */
function removeDroppedCopy(
  context: ControllerContext,
  g: GuestState,
  dropped: NonNullable<Arrival["dropped"]>,
  now: Now,
): boolean {
  setPhase(g, "losing", dropped.why);
  if (isActive(g)) force(context, g, "destroy", dropped.why, now);
  else if (now.bootMs < dropped.sinceMs + lingerMs) context.wakeGuest(g, dropped.sinceMs + lingerMs);
  else {
    endArrival(g);
    context.feedChanged();
  }
  return g.arrival !== undefined;
}
