/**
 * Combines the state machines of one host. Each event is dispatched to the machines that it concerns, then all due work
 * runs, and the results are collected in the outbox. No safety decision is made in this file.
 */

import type { HostEvent, OperatorCommand, StartEvent } from "../base/events.ts";
import type {
  GuestView,
  Host,
  HostInit,
  HostSummary,
  HostView,
  ReceivedEntry,
  RemoteProcess,
  RunReason,
} from "../base/host.ts";
import type { AgentRunId, JobPause, LeaseTerm, RemoteTurn, SeenClaim } from "../base/job-types.ts";
import { Outbox } from "../base/outbox.ts";
import { Random } from "../base/random.ts";
import type { LogEvent, Ready } from "../base/ready.ts";
import type { Now } from "../base/time.ts";
import type { GuestId, HostId } from "../base/types.ts";
import type { GuestAdvert } from "../formats/messages.ts";
import { decodeSubject } from "../formats/orders.ts";
import { onDrawbacks } from "../guests/claiming/drawbacks.ts";
import { buildPlacementSnapshot } from "../guests/claiming/placement-input.ts";
import { onReadiness, onRecordsHeld } from "../guests/claiming/readiness.ts";
import { beginDrain, endDrain, offerTerms, setCordon } from "../guests/leaving/drain-terms.ts";
import { strandedGuests } from "../guests/leaving/leaving.ts";
import { noteSurrendered, onStores } from "../guests/leaving/lost-store.ts";
import { hasCopyOrClaim, isSwitchedOff } from "../guests/orders/held-guests.ts";
import { onDiskRequest } from "../guests/running/added-disks.ts";
import { onGuestFault } from "../guests/running/faults.ts";
import { buildFeed } from "../guests/running/feed.ts";
import { noteGuard } from "../guests/running/guarding.ts";
import { jobPauses, onJobPause } from "../guests/running/job-pauses.ts";
import { refusesExecution } from "../guests/running/owned.ts";
import { noteUndoneResumes } from "../guests/running/pauses.ts";
import { hostEvidence, remoteProcess, remoteStep, unknownProcess } from "../guests/running/remote-process.ts";
import { onRecorded, onRecording, onWritingRecord } from "../guests/running/state-record.ts";
import { fenceRefusal } from "../lease-extender/fence-refusal.ts";
import { onArrival, refusesArrival } from "../move/arrival.ts";
import type { PlacementSnapshot } from "../placement/snapshot.ts";
import { mayStillRun } from "../rules/may-still-run.ts";
import type { Rules } from "../rules/rules.ts";
import type { AmendRegisters } from "../voter-set/reset-quorum.ts";
import type { AgentRun } from "./agent-run.ts";
import { registersAfterReset, unreportedSurvivor } from "./fleet-pins.ts";
import { onConfigChange, onLeasesExtended, onMessage } from "./on-message.ts";
import { StandbyGuests } from "./standby-guests.ts";
import { type AgentRunDependencies, noBoot, startAgentRun } from "./start-agent-run.ts";
import { guestView, hostSummary, hostView, stopsView } from "./view.ts";

/** Far above what 10,000 guests need. Exceeding it throws: a crashed agent is restarted, a spinning one is not. */
const roundsMax = 10_000;

type ConfirmDead = Extract<OperatorCommand, { readonly kind: "confirm-dead" }>;

export class HostMachine implements Host {
  readonly #init: HostInit;
  readonly #outbox: Outbox;
  readonly #deps: AgentRunDependencies;
  #agentRun: AgentRun | undefined;
  #standbyGuests: StandbyGuests | undefined;
  #changedStandbyGuests: Ready["standbyGuests"];
  #wasLeased = false;
  #isFed = false;
  #fedUntilMs = Number.NaN;
  #nextWakeMs: number | undefined;

  constructor(deps: { readonly rules: Rules }, init: HostInit) {
    const { rules } = deps;
    this.#init = init;
    this.#outbox = new Outbox({ rules });
    this.#deps = { rules, outbox: this.#outbox, random: new Random(init.seed) };
  }

  step(event: HostEvent, now: Now): void {
    if (event.kind === "start") this.#agentRun = startAgentRun(this.#deps, this.#init, event, now);
    if (event.kind === "start" && this.#init.standby)
      this.#standbyGuests = new StandbyGuests(event.charter?.guests ?? []);
    const agentRun = this.#started;
    if (event.kind !== "start") this.#dispatch(agentRun, event, now);
    this.#finish(agentRun, now, event.kind === "wake" ? (event.aheadMs ?? 0) : 0);
  }

  takeReady(): Ready {
    const ready = this.#outbox.take(this.#nextWakeMs);
    const standbyGuests = this.#changedStandbyGuests;
    this.#changedStandbyGuests = undefined;
    return standbyGuests === undefined ? ready : { ...ready, standbyGuests };
  }

  view(now: Now, scope?: "owned"): HostView {
    return hostView(this.#started, now, scope);
  }

  owns(guest: GuestId): boolean {
    return this.#agentRun?.guests.context.all.get(guest)?.claim.is === "owned";
  }

  summary(now: Now): HostSummary {
    return hostSummary(this.#started, now);
  }

  stops(now: Now, guest?: GuestId): Pick<HostView, "stops"> {
    return stopsView(this.#started, now, guest);
  }

  guest(guest: GuestId): GuestView | undefined {
    const found = this.#agentRun?.guests.context.all.get(guest);
    return found === undefined ? undefined : guestView(this.#started.guests.context, found);
  }

  mayRunOn(guest: GuestId, now: Now, seen?: SeenClaim): RemoteProcess | undefined {
    const found = this.#agentRun?.guests.context.all.get(guest);
    if (seen !== undefined && (found?.known?.epoch ?? 0) < seen.epoch)
      return unknownProcess(this.#started.guests.context, seen, now);
    return found && remoteProcess(this.#started.guests.context, found, now);
  }

  mayRunGuests(host: HostId, inc: number, now: Now): RunReason | undefined {
    return mayStillRun(hostEvidence(this.#started.guests.context, host, inc, now), "lease");
  }

  mayRunStep(turn: RemoteTurn, now: Now): RunReason | undefined {
    return remoteStep(this.#started.guests.context, turn, now);
  }

  leaseTerm(now: Now): LeaseTerm | undefined {
    const term = this.#isFed ? this.#agentRun?.holder.term(now) : undefined;
    const guard = this.#agentRun?.here.guard;
    return term === undefined || guard === undefined ? term : { ...term, run: { ...term.run, guard } };
  }

  endedRunOf(host: HostId): AgentRunId | undefined {
    return this.#agentRun?.voter?.state.endedRuns.get(host);
  }

  jobPauses(): readonly JobPause[] {
    return this.#agentRun === undefined ? [] : jobPauses(this.#agentRun.guests.context);
  }

  gossipEntries(now: Now): readonly ReceivedEntry[] {
    return this.#agentRun?.gossip.entries(now) ?? [];
  }

  advertsOf(guest: GuestId): ReadonlyMap<HostId, GuestAdvert> {
    return this.#agentRun?.gossip.store.guest(guest) ?? new Map();
  }

  placementSnapshot(now: Now): PlacementSnapshot {
    return buildPlacementSnapshot(this.#started.guests.context, now);
  }

  refusesArrival(guest: GuestId, from: HostId, now: Now): string | undefined {
    return refusesArrival(this.#started.guests.context, guest, from, now);
  }

  refusesExecution(guest: GuestId, now: Now): string | undefined {
    return refusesExecution(this.#started.guests.context, guest, now);
  }

  get #started(): AgentRun {
    if (this.#agentRun === undefined) throw new TypeError("the first event of a host must be `start`");
    return this.#agentRun;
  }

  #dispatch(agentRun: AgentRun, event: Exclude<HostEvent, StartEvent>, now: Now): void {
    const { guests, here, gossip, startupBarrier } = agentRun;
    switch (event.kind) {
      case "wake":
        return;
      case "message":
        onMessage(this.#deps, agentRun, event.from, event.message, now);
        return;
      case "leases-extended":
        onLeasesExtended(agentRun, event.reports, now);
        return;
      case "observed":
        guests.onObserved(event.guests, now);
        return;
      case "act-done":
        guests.onActionDone(event, now);
        return;
      case "arrival":
      case "arrival-over":
        onArrival(guests.context, event, now);
        return;
      case "recorded":
        onRecorded(guests.context, event, now);
        return;
      case "recording":
        onRecording(guests.context, event);
        return;
      case "marking-replica":
      case "recording-disks":
        onWritingRecord(guests.context, event);
        return;
      case "saved-stops":
        agentRun.holds.stops.merge(event.orders, now);
        return;
      case "disk-released":
        guests.context.claimant.takenDisks.onReleased(event.guest, event.identity, event.record);
        return;
      case "disk-request":
        onDiskRequest(guests.context, event.guest, event.request, now);
        return;
      case "job-pause-begins":
      case "job-pause-ends":
        onJobPause(guests.context, event, now);
        return;
      case "guest-fault":
        onGuestFault(guests.context, event, now);
        return;
      case "records-held":
        onRecordsHeld(guests.context, event);
        return;
      case "drawbacks":
        onDrawbacks(guests.context, event.drawbacks);
        return;
      case "readiness":
        onReadiness(guests.context, event);
        return;
      case "stores":
        onStores(guests.context, event, now);
        return;
      case "policy":
        guests.onPolicy(event.guests, now);
        return;
      case "former-guests":
        guests.onFormerGuests(event.guests, now);
        return;
      case "same-policy":
        here.samePolicySinceMs = event.everywhere ? (here.samePolicySinceMs ?? now.bootMs) : undefined;
        return;
      case "members":
        startupBarrier.onMembers(event.hosts);
        agentRun.formerHosts.onMembers(event.hosts, now);
        here.claimPace.onFleetSize(event.hosts.length);
        agentRun.collection.onMembers(event.hosts);
        guests.touchAll();
        return;
      case "remains":
        agentRun.collection.onRemains(event.guests);
        return;
      case "capacity":
        this.#onCapacity(agentRun, event);
        return;
      case "dead-man-alive":
        noteSurrendered(guests.context, event.surrendered ?? []);
        noteUndoneResumes(guests.context, event.undoneResumes ?? []);
        guests.onDeadManAlive(event.frozen ?? []);
        noteGuard(guests.context, event);
        here.unrecorded = event.unrecorded ?? [];
        here.holdsWrites = event.holdsWrites === true;
        here.deadManSeenMs = now.bootMs;
        here.deadManStoppedMs = event.stoppedMs;
        return;
      case "peer-connected":
        gossip.onConnected(event.host, now);
        agentRun.holder.onConnected(event.host, now);
        return;
      case "peers-heard":
        gossip.onReachablePeers(event.peers, now);
        for (const { host, ageMs } of event.peers) agentRun.holder.outageGrace.onAlive(host, now.bootMs - ageMs);
        return;
      case "operator":
        this.#onOperator(agentRun, event.command, now);
        return;
    }
  }

  #onCapacity({ guests, here }: AgentRun, event: Extract<HostEvent, { kind: "capacity" }>): void {
    if (here.hypervisorUp !== event.hypervisorUp) guests.touchAll();
    here.weight = event.weight;
    here.memoryFreeKib = event.memoryFreeKib;
    here.memoryForGuestsKib = event.memoryForGuestsKib ?? Number.MAX_SAFE_INTEGER;
    here.hypervisorUp = here.hypervisor && event.hypervisorUp;
    guests.hostDirty = true;
  }

  #onOperator(agentRun: AgentRun, command: OperatorCommand, now: Now): void {
    const { guests, here, change } = agentRun;
    switch (command.kind) {
      case "release":
      case "claim":
      case "move":
      case "stay":
      case "retry":
        guests.onCommand(command, now);
        return;
      case "drain-terms":
        offerTerms(guests.context, command.terms, now);
        if (here.draining) guests.touchAll();
        return;
      case "drain":
      case "undrain":
        if (command.kind === "drain") beginDrain(guests.context, () => strandedGuests(guests.context, now), now);
        else endDrain(guests.context);
        guests.hostDirty = true;
        guests.touchAll();
        return;
      case "cordon":
      case "uncordon":
        setCordon(guests.context, command.kind === "cordon");
        guests.hostDirty = true;
        guests.touchAll();
        return;
      case "hold": {
        const { subject, forMs: remainingMs, stamp: serial } = command;
        const about = decodeSubject(subject);
        const owner = about.kind === "guest" ? guests.context.all.get(about.name)?.known?.owner : undefined;
        agentRun.holds.order(about, { serial, remainingMs, ...(typeof owner === "string" && { owner }) }, now);
        return;
      }
      case "stop": {
        const { guest, by, forMs, stamp: serial } = command;
        agentRun.stopCommands.begin({ guest, by, serial, ...(forMs !== undefined && { remainingMs: forMs }) }, now);
        return;
      }
      case "restarting":
        agentRun.grace.begin(command, [...guests.context.all.values()].some(hasCopyOrClaim), now);
        return;
      case "switching-off":
        here.switchingOff = true;
        return;
      case "shutdown":
        agentRun.shutdown.fleet.begin(command, now);
        return;
      case "cancel-shutdown":
        agentRun.shutdown.fleet.cancel(command.stamp, now);
        return;
      case "maintenance":
        agentRun.slotRequests.request(command, now);
        return;
      case "confirm-dead":
        this.#confirmDead(agentRun, command, now);
        return;
      case "change-voters":
      case "change-profile":
        change.begin(command, now);
        return;
      case "reset-quorum":
        if (command.deadHosts.some((host) => this.#refusesFence(agentRun, host, "RESET_REFUSED", now))) return;
        this.#resetQuorum(agentRun, command, now);
        return;
    }
  }

  #resetQuorum(agentRun: AgentRun, command: Extract<OperatorCommand, { kind: "reset-quorum" }>, now: Now): void {
    const host = unreportedSurvivor(agentRun, command.deadHosts, now);
    const amend: AmendRegisters = (stored) => registersAfterReset(agentRun, stored, command.deadHosts, now);
    if (host !== undefined) {
      const text = `${host} may be running pinned guests that it has not reported: wait for it, or declare it dead`;
      this.#outbox.log({ level: "warning", code: "RESET_REFUSED", host, text });
    } else if (agentRun.change.reset(command, amend, now)) onConfigChange(agentRun, now);
  }

  /** Logs the reason under `code` if lease extensions contradict an operator who declares `host` dead. */
  #refusesFence({ extendedLeases }: AgentRun, host: HostId, code: LogEvent["code"], now: Now): boolean {
    const refusal = fenceRefusal(extendedLeases.list(now), this.#init.host, host);
    if (refusal === undefined || this.#deps.rules.believesOperator(true)) return false;
    this.#outbox.log({ level: "alarm", code, host, text: refusal.why });
    return true;
  }

  #confirmDead(agentRun: AgentRun, { host, operator, upToInc }: ConfirmDead, now: Now): void {
    if (this.#refusesFence(agentRun, host, "CONFIRM_DEAD_REFUSED", now)) return;
    const { guests, claimant } = agentRun;
    const inc = upToInc ?? guests.newestIncarnation(host);
    guests.onConfirmedDead(host, now, inc);
    claimant.confirmDead(host, inc, now, operator);
  }

  #finish(agentRun: AgentRun, now: Now, aheadMs: number): void {
    const { holder, claimant, gossip, startupBarrier, guests, change, here } = agentRun;
    const clearing = this.#reincarnate(agentRun, now);
    here.clearing = clearing !== "none";
    holder.pause(clearing === "reboot" || !here.hypervisor);
    change.tick(now);
    agentRun.voter?.state.long.tick(now);
    agentRun.shutdown.tick(now);
    agentRun.slotRequests.tick(now);
    if (isSwitchedOff(guests.context)) agentRun.longLease.giveBack();
    agentRun.grace.tick(now);
    if (agentRun.longLease.tick(now)) guests.onLeaseChange();
    guests.applyStops();
    const leased = holder.isLeased(now);
    if (leased !== this.#wasLeased) {
      this.#wasLeased = leased;
      if (leased) startupBarrier.onLease(now);
      guests.onLeaseChange();
    }
    claimant.tick(now);
    agentRun.extendedLeases.tick(now);
    holder.outageGrace.tick(startupBarrier.others, now);
    agentRun.formerHosts.tick(now);
    gossip.tick(now);
    agentRun.collection.tick(now);
    let rounds = 0;
    do {
      if (++rounds > roundsMax) throw new TypeError("guest evaluation does not converge");
      // Apply the proposal outcomes first. An evaluation without them would repeat the proposal, and a second claim on
      // top of this host's own claim looks like a lost claim.
      guests.onOutcomes(agentRun.stopCommands.onOutcomes(claimant.takeOutcomes(), now), now);
      agentRun.stopCommands.tick(now);
      guests.run(now, clearing !== "none");
      claimant.flush(now);
    } while (guests.nextMs <= now.bootMs);
    holder.tick(now, aheadMs);
    if (here.observedOnce) {
      guests.advertise(now);
      gossip.flush();
    }
    this.#changedStandbyGuests =
      this.#standbyGuests?.update(guests.context, guests.feedDirty, now) ?? this.#changedStandbyGuests;
    this.#feed(agentRun, now);
    holder.updateExtender(agentRun.bootId);
    this.#nextWakeMs = this.#earliestWake(agentRun, now);
  }

  /** Protocol step 9, also after a reboot: stops the old incarnation's guests, then begins the next incarnation. */
  #reincarnate(agentRun: AgentRun, now: Now): "none" | "fenced" | "reboot" {
    const { holder, guests } = agentRun;
    if (!agentRun.rebootPending && !holder.isFenced) return "none";
    const reason = agentRun.rebootPending ? "reboot" : "fenced";
    if (!guests.clearOldIncarnation(!agentRun.rebootPending, now)) return reason;
    const inc = holder.identity.inc + 1;
    // After a wiped disk only the voters know which numbers are free, and they say so when they refuse the first.
    const keepsNumber = holder.identity.bootId === noBoot;
    holder.reincarnate({ nonce: `${agentRun.nonce}.${keepsNumber ? 1 : inc}`, bootId: agentRun.bootId, keepsNumber });
    agentRun.rebootPending = false;
    guests.hostDirty = true;
    guests.touchAll();
    return "none";
  }

  #feed(agentRun: AgentRun, now: Now): void {
    const until = agentRun.holder.validUntil?.bootMs ?? 0;
    if (!agentRun.guests.feedDirty && until === this.#fedUntilMs) return;
    agentRun.guests.feedDirty = false;
    this.#fedUntilMs = until;
    const feed = buildFeed(agentRun.guests.context, agentRun.bootId, agentRun.earlierFeed, now);
    if (feed === undefined) return;
    this.#outbox.feed(feed);
    this.#isFed = true;
  }

  #earliestWake(agentRun: AgentRun, now: Now): number {
    const { holder, claimant, gossip, guests, change } = agentRun;
    const lease = holder.isLeased(now) ? (holder.validUntil?.bootMs ?? 0) : Number.POSITIVE_INFINITY;
    const clearing = agentRun.rebootPending || holder.isFenced ? now.bootMs + 500 : Number.POSITIVE_INFINITY;
    return Math.max(
      now.bootMs,
      Math.min(
        holder.nextRenewMs,
        claimant.nextResendMs,
        gossip.nextWakeMs,
        guests.nextMs,
        change.nextWakeMs,
        lease,
        agentRun.longLease.nextMs,
        agentRun.holds.nextMs,
        agentRun.holds.stops.nextMs,
        agentRun.stopCommands.nextMs,
        agentRun.collection.nextMs,
        agentRun.grace.nextMs,
        agentRun.shutdown.nextMs,
        agentRun.extendedLeases.nextMs,
        clearing,
      ),
    );
  }
}
