/**
 * Pins the claim of a guest that no other host could run, so that it needs no lease (protocol, step 23). Safety does
 * not depend on which guests are pinned: a wrong pin only withholds a failover.
 */

import type { GuestView } from "../../base/host.ts";
import type { Now } from "../../base/time.ts";
import type { HostId, PromisedGuest } from "../../base/types.ts";
import type { RegisterValue } from "../../formats/registers.ts";
import { setClaim } from "../claim-change.ts";
import { obstacleOn } from "../claiming/readiness.ts";
import type { ControllerContext } from "../context.ts";
import { allowProposal, delayProposal } from "../state/candidacy.ts";
import { ownedClaim } from "../state/claim.ts";
import { type GuestState, isActive } from "../state.ts";
import { isFrozen } from "./frozen.ts";

const retryMs = 1_000;
/** How long a new agent run may take to report which guests have a local disk. */
const firstCheckMs = 10_000;

export function needsNoLease({ rules, pins }: ControllerContext, g: GuestState): boolean {
  const claim = ownedClaim(g);
  return claim?.by === "quorum" && rules.pins.needsNoLease(claim.pinState) && (claim.run.pin ?? pins.own) === pins.own;
}

export function runsIfPinned({ mode, onIsolated }: PromisedGuest): boolean {
  return mode === "quorum" && onIsolated.kind === "pause" && onIsolated.runsIfPinned === true;
}

/** Whether the claim has outlived a fence, and has yet to be written for the present incarnation. */
export function awaitsReclaim({ holder }: ControllerContext, g: GuestState): boolean {
  const claim = ownedClaim(g);
  return claim?.pinState !== undefined && claim.inc !== holder.identity.inc;
}

/** Called under a lease. An unpinned guest returns to the dead-man's list in the batch that begins the ballot. */
export function reviewPin(context: ControllerContext, g: GuestState, now: Now): void {
  const before = ownedClaim(g);
  if (before?.by !== "quorum" || !context.here.observedOnce) return;
  const [hasPin, isOld] = [before.run.pin !== undefined, awaitsReclaim(context, g)];
  if (!isOld && (hasPin ? mustUnpin(context, g, now) : shouldPin(context, g))) {
    const run = { ...before.run, pin: hasPin ? undefined : context.pins.own };
    setClaim(context, g, { is: "owned", claim: { ...before, run, pinState: hasPin ? "withdrawn" : "requested" } });
    allowProposal(g);
  }
  const { run, pinState = "chosen" } = ownedClaim(g) ?? before;
  if (pinState === "chosen" && !isOld) return;
  if (g.nextTryMs <= now.bootMs && !context.claimant.isProposing(g.guest)) {
    delayProposal(g, now.bootMs + retryMs);
    context.claimant.propose(g.guest, { kind: "refresh", isUrgent: true, run });
  }
  context.wakeGuest(g, g.nextTryMs > now.bootMs ? g.nextTryMs : now.bootMs + retryMs);
}

/** Applies a refresh that a majority has accepted. */
export function onPinWritten(
  context: ControllerContext,
  g: GuestState,
  { inc, epoch, run }: RegisterValue,
  now: Now,
): void {
  const { holder, rules, membership, outbox } = context;
  const [claim, { guest }] = [ownedClaim(g), g];
  if (claim?.pinState === undefined || run.name !== claim.run.name || run.pin !== claim.run.pin) return;
  const { pinState, ...unpinned } = claim;
  if (inc > claim.inc) setClaim(context, g, { is: "owned", claim: { ...claim, inc, epoch } });
  else if (pinState === "withdrawn") {
    setClaim(context, g, { is: "owned", claim: unpinned });
    outbox.log({
      level: "info",
      code: "UNPINNED",
      guest,
      text: `${guest} is no longer pinned: it pauses without a lease`,
    });
  }
  // A guest that the dead-man is stopping must stay on its list, or it would not be thawed.
  else if (
    pinState === "requested" &&
    !isFrozen(context, g) &&
    rules.leaseSuffices(holder.remainingMs(now), membership.config)
  ) {
    setClaim(context, g, { is: "owned", claim: { ...claim, pinState: "chosen" } });
    outbox.log({ level: "info", code: "PINNED", guest, text: `${guest} is pinned to this host: it needs no lease` });
  }
}

/** Returns what keeps an owned guest that no other host could run from being pinned. */
export function pinAwaits(context: ControllerContext, g: GuestState): GuestView["pinAwaits"] {
  const { promise } = g;
  const claim = ownedClaim(g);
  if (claim?.by !== "quorum" || claim.run.pin !== undefined || promise === undefined) return undefined;
  if (!isOnlyHost(context, promise) && hostsWithData(context, promise)?.length !== 0) return undefined;
  if (!runsIfPinned(promise)) return promise.onIsolated.kind === "pause" ? "setting" : undefined;
  return context.startupBarrier.writers.filter((host) => context.gossip.store.reportOf(host)?.pins === undefined);
}

/** For a guest that wants a pin and has a local disk: the hosts that keep it from getting one. */
export function pinOpponents(context: ControllerContext, g: GuestState): readonly HostId[] {
  const { promise } = g;
  const claim = ownedClaim(g);
  if (claim?.by !== "quorum" || claim.run.pin !== undefined || promise === undefined || !runsIfPinned(promise))
    return [];
  return isOnlyHost(context, promise) ? [] : (hostsWithData(context, promise) ?? []);
}

function shouldPin(context: ControllerContext, g: GuestState): boolean {
  if (g.promise === undefined || !runsIfPinned(g.promise) || !isActive(g) || ownedClaim(g)?.staleCopy) return false;
  return pinAwaits(context, g)?.length === 0;
}

/** Only evidence ends a pin. A peer that is silent, or has not checked the guest yet, changes nothing. */
function mustUnpin(context: ControllerContext, { promise, guest }: GuestState, now: Now): boolean {
  const {
    here,
    self,
    startupBarrier,
    gossip: { store },
  } = context;
  if (startupBarrier.writers.some((host) => store.hosts.has(host) && store.reportOf(host)?.pins === undefined))
    return true;
  if (promise === undefined) return false;
  if (!runsIfPinned(promise)) return true;
  if (isOnlyHost(context, promise)) return false;
  const isChecked =
    now.bootMs >= here.startedMs + firstCheckMs && obstacleOn(context, self, guest)?.kind !== "unchecked";
  if (isChecked && !here.localGuests.has(guest)) return true;
  const isReady = (host: HostId) => here.readinessFrom.has(host) && obstacleOn(context, host, guest) === undefined;
  return startupBarrier.others.some(
    ({ host }) => store.reportOf(host)?.matches.has(promise.placementKey) && isReady(host),
  );
}

/** Whether policy names this host, or the fleet has no other hypervisor. */
function isOnlyHost({ self, startupBarrier }: ControllerContext, { placementKey }: PromisedGuest): boolean {
  const named = startupBarrier.namedBy(placementKey);
  return (
    (named?.size === 1 && named.has(self)) || (startupBarrier.listed.size > 0 && startupBarrier.others.length === 0)
  );
}

/**
 * Returns the other hosts of the class that may have the guest's local disk; undefined if it has none. Shared storage
 * can look local, as on its server, so each host must report that it lacks the data.
 */
function hostsWithData(context: ControllerContext, { guest, placementKey }: PromisedGuest): HostId[] | undefined {
  const { here, startupBarrier, gossip } = context;
  if (!here.localGuests.has(guest)) return undefined;
  return startupBarrier.others.flatMap(({ host }) => {
    const report = gossip.store.reportOf(host);
    const lacksClass = report?.policy === here.policy && report.hypervisor && !report.matches.has(placementKey);
    const obstacle = obstacleOn(context, host, guest);
    return lacksClass || obstacle?.kind === "local-data" || obstacle?.lacksLocalData ? [] : host;
  });
}
