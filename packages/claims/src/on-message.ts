/** Routes each incoming message to the state machine that handles it. */

import type { AgentRun } from "./agent-run.ts";
import type { ExtenderReport } from "./lease-extender/types.ts";
import type { GossipMessage, Message, VoterReply, VoterRequest } from "./messages.ts";
import type { Outbox } from "./outbox.ts";
import { claimLeaseMs } from "./profile.ts";
import type { Rules } from "./rules.ts";
import type { Now } from "./time.ts";
import type { Configuration, HostId } from "./types.ts";
import { extendLease } from "./voter/lease-view.ts";

export interface MessageDependencies {
  readonly rules: Rules;
  readonly outbox: Outbox;
}

/**
 * Handles a message whose sender the transport has authenticated. Drops messages of other fleets and replies to earlier
 * agent runs.
 */
export function onMessage(deps: MessageDependencies, life: AgentRun, from: HostId, message: Message, now: Now): void {
  if (message.fleet !== life.membership.fleet) return;
  // Merge the stop orders first, so that a new voter has them on disk when it becomes active.
  if ("stops" in message && deps.rules.learnsStopsFrom(message.kind)) life.holds.stops.merge(message.stops ?? [], now);
  if (message.kind === "config-notice") {
    onNotice(life, from, message.config, message.sealed, now);
    return;
  }
  if (isGossip(message)) {
    onGossip(deps.outbox, life, from, message, now);
    return;
  }
  if (message.kind === "collect") {
    life.collection.onRequest(from, message, now);
    return;
  }
  if (isRequest(message)) {
    if (message.kind === "fence" && message.confirmedBy !== undefined)
      life.guests.onConfirmedOff(message.host, message.inc);
    // A migrated guest stays paused while it is claimed. Knowing the ballot of its release saves that claim a round
    // trip.
    if (message.kind === "accept" && message.values.some(({ guest }) => life.guests.parts.all.get(guest)?.arrival))
      life.claimant.sawBallot(message.ballot);
    const before = life.membership.config.number;
    life.voter?.handle(from, message, now);
    if (life.membership.config.number !== before) onConfigChange(life, now);
    return;
  }
  if (!deps.rules.acceptsReply(message.life, life.holder.identity.life)) return;
  if (message.kind === "collect-reply") life.collection.onReply(from, message, now);
  else onReply(life, from, message, now);
}

/** Applies the lease extender's extensions like this machine's own renewals and grants. */
export function onLeasesExtended(life: AgentRun, reports: readonly ExtenderReport[], now: Now): void {
  const { holder, voter, guests, membership } = life;
  const wasShort = holder.remainingMs(now) < claimLeaseMs(membership.config.profile);
  for (const report of reports) {
    if (report.kind === "own") holder.onExtended(report);
    else if (report.cfg === voter?.state.activeCfg) extendLease(voter.state, report.host, report.inc, report.expires);
  }
  if (wasShort && holder.isLeased(now)) guests.touchAll();
}

/** Restarts under the new voter set whatever was in progress under the old one. */
export function onConfigChange(life: AgentRun, now: Now): void {
  life.holder.onConfigChange();
  life.change.watch(now);
  life.claimant.onConfigChange(now);
  for (const host of life.membership.config.reset?.deadHosts ?? []) life.guests.onConfirmedOff(host);
  life.guests.onConfigChange(now);
}

function onReply(life: AgentRun, from: HostId, reply: VoterReply, now: Now): void {
  const { membership, holder, claimant, guests, change } = life;
  const changeReply = change.onReply(from, reply, now);
  if (changeReply === "completed") onConfigChange(life, now);
  if (changeReply !== "not-mine") return;
  if (reply.cfg !== membership.config.number || !membership.isVoter(reply.voter, from)) return;
  if (reply.kind === "renew-reply") {
    const { changed, late } = holder.onRenewReply(reply, now);
    if (changed) guests.touchAll();
    else if (late.size > 0) guests.touchOwnedBy(late);
  } else if (reply.kind === "prepare-reply") claimant.onPrepareReply(reply, now);
  else if (reply.kind === "hold-reply") life.longLease.onReply(reply, now);
  else if (reply.kind === "accept-reply") claimant.onAcceptReply(reply, now);
  else if (reply.kind === "fence-reply") {
    claimant.onFenceReply(reply, now);
    guests.touchOwnedBy(new Set([reply.host]));
  }
}

function onNotice(life: AgentRun, from: HostId, config: Configuration, sealed: boolean, now: Now): void {
  const { membership } = life;
  if (sealed) life.change.onSealedNotice(now);
  if (sealed ? membership.noteSealed(from, config) : membership.adopt(config)) onConfigChange(life, now);
}

/** Also sends the current configuration to a member that gossips under an older one. */
function onGossip(outbox: Outbox, life: AgentRun, from: HostId, message: GossipMessage, now: Now): void {
  const { membership, gossip, guests } = life;
  if (message.kind === "gossip-digest" && message.cfg < membership.config.number)
    outbox.send(from, membership.notice(membership.config, false));
  gossip.onMessage(from, message, now);
  guests.onNews(gossip.takeNews(), now);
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
