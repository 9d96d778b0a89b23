/** The destination's side of a move: expect a copy, keep it paused, and claim it on the owner's word or drop it. */

import { runName } from "../claimant/unfenced.ts";
import { claimDueMs } from "../guests/absent.ts";
import { force } from "../guests/actions.ts";
import { mayAdopt } from "../guests/candidates.ts";
import { type ControllerContext, memoryLeftKib } from "../guests/context.ts";
import { obstacleOn } from "../guests/readiness.ts";
import { type GuestState, guestKey, isActive, ownerOf, setPhase } from "../guests/state.ts";
import type { Now } from "../time.ts";
import type { GuestId, HostId } from "../types.ts";
import { type Arrival, type ArrivalEvent, slowHandoverMs } from "./move-state.ts";

/** The owner's word comes by gossip within milliseconds; after this long, and as often, the registers are asked for it. */
const askMs = 1_000;
/** So long it is waited for. The copy may hold the locks of disks that its owner needs to start the guest anew. */
const wordMs = 8_000;
/** A process that was being made when the move failed has appeared by then. */
const lingerMs = 1_000;

/** Why this host does not take the guest now; undefined when it does. */
export function refusesArrival(context: ControllerContext, guest: GuestId, from: HostId, now: Now): string | undefined {
  const { self, here, all, claimant } = context;
  const g = all.get(guest);
  const promise = g?.promise;
  if (g === undefined || promise === undefined || promise.wanted === "down")
    return `the policy of ${self} does not want it to run`;
  if (promise.mode !== "quorum") return "in gossip mode there are no voters to transfer its claim";
  if (!promise.classMatch) return `class ${promise.placementKey} is not defined on ${self}`;
  if (!promise.eligible || !here.observedOnce) return `hypervisor or definition is missing on ${self}`;
  if (here.draining) return `${self} is being drained`;
  if (here.cordon !== undefined) return `${self} is cordoned`;
  if (context.holds.holdsHost(self)) return `${self} is held`;
  if (!mayAdopt(context, now)) return `${self} has no lease, or its dead-man or hypervisor is not responding`;
  if (
    isActive(g) ||
    g.arrival !== undefined ||
    g.act !== undefined ||
    g.claim.is !== "free" ||
    claimant.isTrying(guest)
  )
    return `${self} is still busy with an earlier copy or claim of it`;
  if (g.known?.owner !== from) return `${self} does not know yet that ${from} owns it`;
  return context.rules.fitsOwnBooks(memoryLeftKib(here), promise.memoryKib)
    ? undefined
    : `${self} does not have enough free memory`;
}

/** An offer, or the end of the journey. */
export function onArrival(context: ControllerContext, event: ArrivalEvent, now: Now): void {
  const g = context.all.get(event.guest);
  if (g === undefined) return;
  context.touch(g);
  if (event.kind === "arrival-over") {
    if (g.arrival?.ticket !== event.ticket) return;
    g.arrival.overMs ??= now.bootMs;
    if (event.failed) drop(context, g, g.arrival, "the move failed", now);
    return;
  }
  if (refusesArrival(context, g.guest, event.from, now) !== undefined) return;
  const { inc } = context.holder.identity;
  g.arrival = {
    from: event.from,
    pausedByHand: event.pausedByHand === true,
    ticket: context.claimant.newRunId(),
    sourceLife: context.gossip.store.get(event.from, "host")?.life,
    inc,
    overMs: undefined,
    dropped: undefined,
  };
  g.nextTryMs = 0;
  context.feedChanged();
}

/** One look at a guest that may be on its way here. False when it is not. */
export function evaluateArrival(context: ControllerContext, g: GuestState, now: Now): boolean {
  const { arrival } = g;
  if (arrival === undefined) return false;
  // `virsh migrate` lets it run when it has arrived.
  if (g.observed?.state === "running") force(context, g, "suspend", "its claim has not been transferred yet", now);
  const why = reasonToDrop(context, g, arrival, now);
  if (why !== undefined) drop(context, g, arrival, why, now);
  if (arrival.dropped !== undefined) return clearAway(context, g, arrival.dropped, now);
  setPhase(g, "arriving", `migrating here from ${arrival.from}`);
  // While this host cannot ask, it cannot miss the word either.
  if (arrival.overMs !== undefined && !context.holder.isLeased(now)) arrival.overMs = now.bootMs;
  const askedMs = Math.min((arrival.overMs ?? Number.POSITIVE_INFINITY) + askMs, claimDueMs(context, g));
  const atMs = Math.max(hasWord(g, arrival) ? 0 : askedMs, g.nextTryMs);
  if (atMs <= now.bootMs && mayAdopt(context, now)) claim(context, g, arrival);
  context.wakeGuest(g, Math.min(now.bootMs + askMs, atMs > now.bootMs ? atMs : Number.POSITIVE_INFINITY));
  return true;
}

/** Without the ticket the guest would have to boot here, and a host that cannot start it fences nobody for that. */
function claim(context: ControllerContext, g: GuestState, { ticket }: Arrival): void {
  const needsTicket = !context.rules.claimsDespite(obstacleOn(context, context.self, g.guest)?.why);
  const owner = needsTicket ? undefined : ownerOf(g);
  context.claimant.propose(g.guest, { kind: "claim", evenIfReserved: false, ticket, needsTicket }, owner);
}

function hasWord({ known }: GuestState, { ticket }: Arrival): boolean {
  return runName(known?.runId ?? "") === ticket;
}

function reasonToDrop(context: ControllerContext, g: GuestState, arrival: Arrival, now: Now): string | undefined {
  if (g.promise?.mode !== "quorum" || g.promise.wanted === "down") return "its promise has changed";
  // After a `reset-quorum` the registers may have forgotten who ran it since the word was given.
  if (context.here.clearing || arrival.inc !== context.holder.identity.inc) return "this host was fenced";
  const taken = context.claimant.takenBy(g.guest);
  if (hasWord(g, arrival)) return taken;
  if (g.known?.owner !== arrival.from) return "its claim went to another host";
  const isLate = arrival.overMs !== undefined && now.bootMs - arrival.overMs >= patienceMs(context, g, arrival);
  return isLate && context.rules.dropsUnvouched()
    ? `${arrival.from} never confirmed that the migration completed`
    : undefined;
}

/** A source that has neither restarted nor reported the guest since may still be writing its release to a slow disk. */
function patienceMs({ gossip }: ControllerContext, g: GuestState, { from, sourceLife, overMs }: Arrival): number {
  if (!isActive(g)) return wordMs;
  const { guest } = g;
  const isReported = (gossip.arrivedMs(from, guestKey(guest)) ?? 0) > (overMs ?? 0);
  const continues = isReported && gossip.store.guest(guest).get(from)?.state === "running";
  return continues || gossip.store.get(from, "host")?.life !== sourceLife ? wordMs : slowHandoverMs;
}

function drop({ outbox }: ControllerContext, { guest }: GuestState, arrival: Arrival, why: string, now: Now): void {
  if (arrival.dropped !== undefined) return;
  arrival.dropped = { why, sinceMs: now.bootMs };
  const text = `migration of ${guest} from ${arrival.from} aborted: ${why}`;
  outbox.note({ level: "warning", code: "ARRIVAL_DROPPED", guest, text });
}

/** True while something of it may be left. */
function clearAway(
  context: ControllerContext,
  g: GuestState,
  dropped: NonNullable<Arrival["dropped"]>,
  now: Now,
): boolean {
  setPhase(g, "losing", dropped.why);
  if (isActive(g)) force(context, g, "destroy", dropped.why, now);
  else if (now.bootMs < dropped.sinceMs + lingerMs) context.wakeGuest(g, dropped.sinceMs + lingerMs);
  else {
    g.arrival = undefined;
    context.feedChanged();
  }
  return g.arrival !== undefined;
}
