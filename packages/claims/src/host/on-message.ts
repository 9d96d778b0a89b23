import type { ExtenderReport } from "../base/extender-types.ts";
import type { Outbox } from "../base/outbox.ts";
import { claimLeaseMs } from "../base/profile.ts";
import type { Now } from "../base/time.ts";
import type { Configuration, GuestId, HostId } from "../base/types.ts";
import { decodeGuestAdvert } from "../formats/guest-adverts.ts";
import type { GossipEntry, GossipMessage, Message, Prepare, VoterReply, VoterRequest } from "../formats/messages.ts";
import { withdrawConfirmation } from "../guests/running/disk-fence.ts";
import type { Rules } from "../rules/rules.ts";
import { extendLease } from "../voter/lease-view.ts";
import type { AgentRun } from "./agent-run.ts";

export interface MessageDependencies {
  readonly rules: Rules;
  readonly outbox: Outbox;
}

/** The transport has authenticated the sender. Drops messages of other fleets and replies to earlier agent runs. */
export function onMessage(
  deps: MessageDependencies,
  agentRun: AgentRun,
  from: HostId,
  message: Message,
  now: Now,
): void {
  if (message.fleet !== agentRun.membership.fleet) return;
  agentRun.holder.outageGrace.onAlive(from, now.bootMs);
  // Merge the stop orders first, so that a new voter has them on disk when it becomes active.
  if ("stops" in message && deps.rules.learnsStopsFrom(message.kind))
    agentRun.holds.stops.merge(message.stops ?? [], now);
  if (message.kind === "config-notice") {
    onNotice(agentRun, from, message.config, message.sealed, now);
    return;
  }
  if (isGossip(message)) {
    onGossip(deps.outbox, agentRun, from, message, now);
    return;
  }
  if (message.kind === "extending") {
    agentRun.extendedLeases.onAnnouncement(from, message, now);
    for (const { host, inc } of message.hosts) {
      agentRun.holder.outageGrace.onAlive(host, now.bootMs);
      withdrawConfirmation(agentRun, host, inc);
    }
    return;
  }
  if (message.kind === "collect") {
    agentRun.collection.onRequest(from, message, now);
    return;
  }
  if (isRequest(message)) {
    if (message.kind === "fence" && message.confirmedBy !== undefined) {
      const { host, inc } = message;
      if (deps.rules.believesOperator(agentRun.extendedLeases.isExtended(host, inc, now)))
        agentRun.guests.onConfirmedDead(host, now, inc);
      else agentRun.extendedLeases.dispute(host);
    }
    if (message.kind === "renew") withdrawConfirmation(agentRun, from, message.inc);
    // A migrated guest is paused while it is claimed. Knowing the ballot of its release saves the claim a round trip.
    if (
      message.kind === "accept" &&
      message.values.some(({ guest }) => agentRun.guests.context.all.get(guest)?.arrival)
    )
      agentRun.claimant.sawBallot(message.ballot);
    const before = agentRun.membership.config.number;
    agentRun.voter?.handle(
      from,
      message.kind === "prepare" ? withoutOriginalsGuests(agentRun, from, message) : message,
      now,
    );
    if (agentRun.membership.config.number !== before) onActivated(deps.outbox, agentRun, now);
    return;
  }
  if (!deps.rules.acceptsReply(message.life, agentRun.holder.identity.life)) return;
  if (message.kind === "collect-reply") agentRun.collection.onReply(from, message, now);
  else onReply(agentRun, from, message, now);
}

/**
 * Removes from a clone's PREPARE the guests that its original runs and has never claimed. The clone cannot wait for them
 * as other hosts do, because it receives no report under its own name.
 */
function withoutOriginalsGuests({ voter, guests }: AgentRun, from: HostId, prepare: Prepare): Prepare {
  const { reports, rules, self, holder, here } = guests.context;
  const mayRunOnOriginal = (guest: GuestId) =>
    from === self
      ? prepare.life !== holder.identity.life && (!here.observedOnce || reports.lists(self, guest))
      : reports.listsOnOtherMachine(from, prepare.life, guest);
  const served = prepare.guests.filter(
    (guest) =>
      (voter?.state.registers.get(guest)?.value?.epoch ?? 0) > 0 || !rules.deniesClone(mayRunOnOriginal(guest)),
  );
  return { ...prepare, guests: served };
}

/** Applies the lease extender's extensions like this machine's own renewals and grants. */
export function onLeasesExtended(agentRun: AgentRun, reports: readonly ExtenderReport[], now: Now): void {
  const { holder, voter, guests, membership } = agentRun;
  const wasShort = holder.remainingMs(now) < claimLeaseMs(membership.config.profile);
  for (const report of reports) {
    if (report.kind === "run-ended") voter?.state.endedRuns.set(report.host, report.run);
    else if (report.kind === "own") holder.onExtended(report);
    else if (report.kind === "lapsed") voter?.resumeGrant(report.host, report, now);
    else if (report.kind === "query") agentRun.standbyQueries.onQuery(report.host, report.query, now);
    else if (report.cfg === voter?.state.activeCfg) {
      const { host, inc, expires } = report;
      extendLease(voter.state, host, inc, expires);
      // The report may have waited for a blocked main thread.
      const grantedMs = expires.bootMs - guests.context.rules.grantMs(membership.config.profile);
      agentRun.extendedLeases.onGranted(host, inc, grantedMs, report.isStandby);
      holder.outageGrace.onAlive(host, grantedMs);
      withdrawConfirmation(agentRun, host, inc);
    }
  }
  if (wasShort && holder.isLeased(now)) guests.touchAll();
}

/** Restarts under the new voter set whatever was in progress under the old one. */
export function onConfigChange(agentRun: AgentRun, now: Now): void {
  agentRun.holder.onConfigChange();
  agentRun.extendedLeases.onConfigChange(now);
  agentRun.change.watch(now);
  agentRun.claimant.onConfigChange(now);
  for (const host of agentRun.membership.config.reset?.deadHosts ?? []) agentRun.guests.onConfirmedOff(host, now);
  agentRun.guests.onConfigChange(now);
}

/** A host may reach the new voters, but neither the coordinator nor the old voters. */
function onActivated(outbox: Outbox, agentRun: AgentRun, now: Now): void {
  const { membership } = agentRun;
  outbox.send("*", membership.notice(membership.config, false));
  onConfigChange(agentRun, now);
}

function onReply(agentRun: AgentRun, from: HostId, reply: VoterReply, now: Now): void {
  const { membership, holder, claimant, guests, change } = agentRun;
  const changeReply = change.onReply(from, reply, now);
  if (changeReply === "completed") onConfigChange(agentRun, now);
  if (changeReply !== "not-mine") return;
  if (reply.cfg !== membership.config.number || !membership.isVoter(reply.voter, from)) return;
  if (reply.kind === "renew-reply") {
    claimant.time.onRenewalAnswer(reply.voter, now);
    if (reply.verdict.kind === "wait") agentRun.leaseReturn.repeat(from, holder.identity.inc);
    const { changed, late } = holder.onRenewReply(reply, now);
    if (changed) guests.touchAll();
    else if (late.size > 0) guests.touchOwnedBy(late);
  } else if (reply.kind === "prepare-reply") claimant.onPrepareReply(reply, now);
  else if (reply.kind === "hold-reply") agentRun.longLease.onReply(reply, now);
  else if (reply.kind === "accept-reply") claimant.onAcceptReply(reply, now);
  else if (reply.kind === "fence-reply") {
    claimant.onFenceReply(reply, now);
    guests.touchOwnedBy(new Set([reply.host]));
  }
}

function onNotice(agentRun: AgentRun, from: HostId, config: Configuration, sealed: boolean, now: Now): void {
  const { membership } = agentRun;
  if (sealed) agentRun.change.onSealedNotice(now);
  if (sealed ? membership.noteSealed(from, config) : membership.adopt(config)) onConfigChange(agentRun, now);
}

function onGossip(outbox: Outbox, agentRun: AgentRun, from: HostId, message: GossipMessage, now: Now): void {
  const { membership, gossip, guests } = agentRun;
  if (message.kind === "gossip-digest" && message.cfg < membership.config.number)
    outbox.send(from, membership.notice(membership.config, false));
  gossip.onMessage(from, message, now);
  const updates = gossip.takeUpdates();
  learnAdvertisedStops(agentRun, updates, now);
  guests.onAdverts(updates, now);
}

/** A host that neither runs guests nor votes hears of no lift in hold messages, so it must not learn of stops. */
function learnAdvertisedStops(agentRun: AgentRun, updates: readonly GossipEntry[], now: Now): void {
  const { here, membership, guests, holds } = agentRun;
  if (!here.hypervisor && !membership.config.voters.some(({ host }) => host === guests.context.self)) return;
  const orders = updates.flatMap(({ body }) => (body?.kind === "guest" ? (decodeGuestAdvert(body).stop ?? []) : []));
  holds.stops.merge(orders, now);
}

function isGossip(message: Message): message is GossipMessage {
  return message.kind.startsWith("gossip-");
}

const requestKinds: ReadonlySet<string> = new Set<VoterRequest["kind"]>([
  "renew",
  "hold",
  "prepare",
  "fence",
  "accept",
  "propose-config",
  "seal",
  "snapshot",
  "install",
  "activate",
]);

function isRequest(message: Message): message is VoterRequest {
  return requestKinds.has(message.kind);
}
