import type { Now } from "../base/time.ts";
import type { HostId } from "../base/types.ts";
import { decodeGuestAdvert, encodeGuestAdvert } from "../formats/guest-adverts.ts";
import type { StopOrder } from "../formats/hold-messages.ts";
import { encodeHostAdvert } from "../formats/host-adverts.ts";
import { type GossipEntry, type GuestAdvert, guestKey, type HostAdvert } from "../formats/messages.ts";
import { bareClaim, emptyRegister, type RegisterValue } from "../formats/registers.ts";
import { isFresh } from "./claiming/copies.ts";
import { type ControllerContext, memoryLeftKib } from "./context.ts";
import { allowProposal } from "./state/candidacy.ts";
import { ownedClaim } from "./state/claim.ts";
import { learnClaim, learnGuard, learnPin } from "./state/known-claim.ts";
import { effectivePromise, type GuestState, isActive, isSeenExecuting, isUnknown } from "./state.ts";

/** Free memory is reported in steps of 64 MiB, so that small changes cause no gossip. */
const memoryStepKib = 65_536;

/** Covers guests that this host owns, runs (promised or not) or has just released; null if nothing is to report. */
export function guestAdvert(context: ControllerContext, g: GuestState): GuestAdvert | null {
  // An incoming migrated copy is not advertised until it is claimed, so that it does not count as a duplicate.
  if (g.arrival !== undefined) return null;
  const claim = claimToAdvertise(context, g);
  const stop = stopToAdvertise(context, g);
  if (claim === undefined && !isActive(g) && stop === undefined) return null;
  const promise = effectivePromise(g);
  return encodeGuestAdvert({
    kind: "guest",
    guest: g.guest,
    uuid: g.observed?.uuid ?? promise?.uuid ?? "",
    promised: g.promise !== undefined || (promise !== undefined && (isActive(g) || g.claim.is === "owned")),
    mode: promise?.mode ?? "quorum",
    ...(claim ?? emptyRegister),
    stop,
    stage: g.claim.is === "owned" ? g.stage : undefined,
    isLeaving: (g.claim.is === "owned" && g.leavingSinceMs !== undefined) || undefined,
    startedAtMs: g.observed?.startedAtMs ?? 0,
    state: advertisedState(g),
    classMatch: promise?.classMatch ?? false,
  });
}

/** Returns a stop order for which hold messages have no room, unless another owner advertises its end. */
function stopToAdvertise(
  { holds, gossip, self }: ControllerContext,
  { guest, known }: GuestState,
): StopOrder | undefined {
  const order = holds.stops.overflow(guest);
  const owner = known?.owner ?? self;
  if (order === undefined || owner === self) return order;
  const advert = gossip.store.guest(guest).get(owner);
  const theirs = advert && decodeGuestAdvert(advert).stop;
  return theirs?.serial === order.serial && theirs.remainingMs === 0 ? undefined : order;
}

/**
 * The wire format has no `unknown`. Reporting `paused` makes no healthy copy yield and no dependent guest start, but
 * then only a claim keeps other hosts from starting the guest.
 */
function advertisedState(g: GuestState): GuestAdvert["state"] {
  if (isUnknown(g) && (g.claim.is === "owned" || effectivePromise(g)?.mode === "gossip")) return "paused";
  return g.observed?.state ?? "off";
}

/**
 * Returns the claim to advertise: this host's own, a release that no host has taken yet, or another host's claim that
 * its owner does not advertise.
 */
function claimToAdvertise(context: ControllerContext, g: GuestState): RegisterValue | undefined {
  const owned = ownedClaim(g);
  // A withdrawn pin is advertised until the voters have removed it, because a reset must keep it until then.
  if (owned !== undefined)
    return bareClaim({ ...owned, owner: context.self, run: { ...owned.run, pin: owned.pinState && context.pins.own } });
  const { known } = g;
  if (known === undefined) return undefined;
  if (known.owner === null) return known;
  if (known.owner === context.self) return undefined;
  const advertised = context.gossip.store.guest(g.guest).get(known.owner);
  return advertised === undefined || advertised.owner !== known.owner ? known : undefined;
}

export function hostAdvert(context: ControllerContext, now: Now, answers: readonly string[] = []): HostAdvert {
  const { here, holder, gossip, self } = context;
  return encodeHostAdvert({
    kind: "host",
    inc: holder.identity.inc,
    weight: here.weight,
    memoryFreeKib: Math.floor(memoryLeftKib(here) / memoryStepKib) * memoryStepKib,
    load: here.load,
    hypervisor: here.hypervisor && here.hypervisorUp,
    leased: holder.isLeased(now),
    isCordoned: here.cordon !== undefined,
    isDraining: here.draining || (here.switchingOff && here.cordon === undefined),
    shutdown: here.shutdown?.stage,
    awaitsSlot: here.awaitsSlot,
    unclaimed: gossip.store.unclaimedOn(self).digest,
    machine: context.pins.own,
    agentRun: holder.identity.life,
    answers: new Set(answers),
    pins: here.pinned.size,
    wantsPins: here.wantsPins,
    judgesFailovers: true,
    capacityKib: here.memoryForGuestsKib,
    policy: here.policy,
    prefers: new Set(here.prefers),
    matches: new Set(here.matches),
  });
}

/** Replaces the known claim of a guest if the advert has a newer epoch, and returns whether it did. */
export function learnFromGossip(
  context: ControllerContext,
  g: GuestState,
  entry: Pick<GossipEntry, "origin" | "body">,
  now: Now,
): boolean {
  const { body, origin } = entry;
  if (body?.kind !== "guest" || body.epoch === 0) return false;
  if (body.owner !== null && body.owner !== origin && body.owner !== context.self) return false;
  // Epochs in gossip mode are counted without the voters, so a higher one does not replace a claim that they confirmed.
  if (body.mode === "gossip" && ownedClaim(g)?.by === "quorum") return false;
  if (g.known?.epoch === body.epoch && g.known.owner === body.owner && g.claim.is !== "owned") {
    const { pin, guard } = decodeGuestAdvert(body).run;
    learnPin(g, pin ?? (body.owner === origin ? undefined : g.known.run.pin));
    if (body.owner === origin) learnGuard(g, guard);
  }
  if (g.known !== undefined && g.known.epoch >= body.epoch) return false;
  if ((ownedClaim(g)?.epoch ?? 0) >= body.epoch) return false;
  const { owner, epoch } = body;
  learnClaim(g, decodeGuestAdvert(body), now);
  if (g.arrival !== undefined) allowProposal(g);
  const outdated = g.claim.is === "released" && g.claim.claim.epoch < epoch;
  if (owner !== null && outdated && owner !== context.self) allowProposal(g);
  return true;
}

export function hostsRunning(context: ControllerContext, uuid: string, now: Now): readonly string[] {
  const running = context.gossip.store.uuid(uuid).filter(({ advert }) => advert.state === "running");
  const current = running.filter(({ origin, advert }) =>
    origin === context.self
      ? isSeenExecuting(context.all.get(advert.guest))
      : isFresh(context, origin, now) && !isOutlived(context, origin, advert),
  );
  return [...new Set(current.map(({ origin }) => origin))].sort();
}

/**
 * An advert sent before its claim passed to another host describes an ended run, until its origin is seen alive again.
 * In gossip mode the origin must report again, because that host is reachable before its adverts are current.
 */
function isOutlived({ all, gossip }: ControllerContext, origin: HostId, advert: GuestAdvert): boolean {
  const g = all.get(advert.guest);
  if (advert.owner !== origin) return false;
  // A witness does not know when the claim passed, so it leaves the alarm about a stale copy to the hypervisors.
  if (g === undefined)
    return gossip.store
      .uuid(advert.uuid)
      .some((other) => other.advert.guest === advert.guest && other.advert.epoch > advert.epoch);
  if (g.known === undefined) return false;
  const isTransferred = g.known.epoch > advert.epoch && g.known.owner !== origin;
  if (advert.mode === "quorum") return isTransferred && (gossip.lastSeenMs(origin) ?? 0) <= g.knownSinceMs;
  const isEarlier = (gossip.arrivedMs(origin, guestKey(g.guest)) ?? 0) < g.knownSinceMs;
  return isTransferred && isEarlier && g.promise?.onIsolated.kind !== "run";
}
