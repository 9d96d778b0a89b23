/**
 * Combines the state machines of one host. Each event is dispatched to the machines that it concerns, then all due work
 * runs, and the results are collected in the outbox. No safety decision is made in this file.
 */

import type { AgentRun } from "./agent-run.ts";
import type { HostEvent, OperatorCommand, StartEvent } from "./events.ts";
import { beginDrain, endDrain, offerTerms, setCordon } from "./guests/drain-terms.ts";
import { onGuestFault } from "./guests/faults.ts";
import { buildFeed } from "./guests/feed.ts";
import { strandedGuests } from "./guests/leaving.ts";
import { noteSurrendered, onStores } from "./guests/lost-store.ts";
import { buildPlacementSnapshot } from "./guests/placement-input.ts";
import { onReadiness } from "./guests/readiness.ts";
import { onRecorded } from "./guests/state-record.ts";
import { hasCopyOrClaim, isSwitchedOff } from "./hold/held-guests.ts";
import type { GuestView, Host, HostInit, HostSummary, HostView, ReceivedEntry } from "./host.ts";
import { onArrival, refusesArrival } from "./move/arrival.ts";
import { onConfigChange, onLeasesExtended, onMessage } from "./on-message.ts";
import { Outbox } from "./outbox.ts";
import type { PlacementSnapshot } from "./placement/snapshot.ts";
import { Random } from "./random.ts";
import type { Ready } from "./ready.ts";
import type { Rules } from "./rules.ts";
import { type LifeDependencies, startAgentRun } from "./start-agent-run.ts";
import type { Now } from "./time.ts";
import type { GuestId, HostId } from "./types.ts";
import { guestView, hostStanding, hostView } from "./view.ts";

/**
 * Limit on evaluation rounds per step, far above what 10,000 guests need. Exceeding it throws, because a crashed agent
 * is restarted and a spinning agent is not.
 */
const roundsMax = 10_000;

type ConfirmDead = Extract<OperatorCommand, { readonly kind: "confirm-dead" }>;

/** Implements {@link Host}; see `host.ts` for usage. */
export class HostMachine implements Host {
  readonly #init: HostInit;
  readonly #outbox: Outbox;
  readonly #deps: LifeDependencies;
  #life: AgentRun | undefined;
  #wasLeased = false;
  #fedUntilMs = Number.NaN;
  #nextWakeMs: number | undefined;

  constructor(components: { readonly rules: Rules }, init: HostInit) {
    const { rules } = components;
    this.#init = init;
    this.#outbox = new Outbox({ rules });
    this.#deps = { rules, outbox: this.#outbox, random: new Random(init.seed) };
  }

  step(event: HostEvent, now: Now): void {
    if (event.kind === "start") this.#life = startAgentRun(this.#deps, this.#init, event, now);
    const life = this.#started;
    if (event.kind !== "start") this.#dispatch(life, event, now);
    this.#finish(life, now, event.kind === "wake" ? (event.aheadMs ?? 0) : 0);
  }

  takeReady(): Ready {
    return this.#outbox.take(this.#nextWakeMs);
  }

  view(now: Now): HostView {
    return hostView(this.#started, now);
  }

  standing(now: Now): HostSummary {
    return hostStanding(this.#started, now);
  }

  guest(guest: GuestId): GuestView | undefined {
    const found = this.#life?.guests.parts.all.get(guest);
    return found === undefined ? undefined : guestView(this.#started.guests.parts, found);
  }

  gossipEntries(now: Now): readonly ReceivedEntry[] {
    return this.#life?.gossip.heard(now) ?? [];
  }

  placementSnapshot(now: Now): PlacementSnapshot {
    return buildPlacementSnapshot(this.#started.guests.parts, now);
  }

  refusesArrival(guest: GuestId, from: HostId, now: Now): string | undefined {
    return refusesArrival(this.#started.guests.parts, guest, from, now);
  }

  get #started(): AgentRun {
    if (this.#life === undefined) throw new TypeError("the first event of a host must be `start`");
    return this.#life;
  }

  #dispatch(life: AgentRun, event: Exclude<HostEvent, StartEvent>, now: Now): void {
    const { guests, here, gossip, gathering } = life;
    switch (event.kind) {
      case "wake":
        return;
      case "message":
        onMessage(this.#deps, life, event.from, event.message, now);
        return;
      case "leases-extended":
        onLeasesExtended(life, event.reports, now);
        return;
      case "observed":
        guests.onObserved(event.guests, now);
        return;
      case "act-done":
        guests.onActDone(event, now);
        return;
      case "arrival":
      case "arrival-over":
        onArrival(guests.parts, event, now);
        return;
      case "recorded":
        onRecorded(guests.parts, event, now);
        return;
      case "guest-fault":
        onGuestFault(guests.parts, event, now);
        return;
      case "readiness":
        onReadiness(guests.parts, event);
        return;
      case "stores":
        onStores(guests.parts, event, now);
        return;
      case "policy":
        guests.onPolicy(event.guests, now);
        return;
      case "same-policy":
        here.samePolicySinceMs = event.everywhere ? (here.samePolicySinceMs ?? now.bootMs) : undefined;
        return;
      case "members":
        gathering.onMembers(event.hosts);
        life.collection.onMembers(event.hosts);
        guests.touchAll();
        return;
      case "remains":
        life.collection.onRemains(event.guests);
        return;
      case "capacity":
        this.#onCapacity(life, event);
        return;
      case "dead-man-alive":
        noteSurrendered(guests.parts, event.surrendered ?? []);
        guests.onDeadManAlive(event.frozen ?? []);
        here.deadManSeenMs = now.bootMs;
        here.deadManStoppedMs = event.stoppedMs;
        return;
      case "peer-connected":
        gossip.onConnected(event.host, now);
        life.holder.onConnected(event.host, now);
        return;
      case "peers-heard":
        gossip.onHeard(event.peers, now);
        return;
      case "operator":
        this.#onOperator(life, event.command, now);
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

  #onOperator(life: AgentRun, command: OperatorCommand, now: Now): void {
    const { guests, here, change } = life;
    switch (command.kind) {
      case "release":
      case "claim":
      case "move":
      case "stay":
      case "retry":
        guests.wish(command, now);
        return;
      case "drain-terms":
        offerTerms(guests.parts, command.terms, now);
        if (here.draining) guests.touchAll();
        return;
      case "drain":
      case "undrain":
        if (command.kind === "drain") beginDrain(guests.parts, () => strandedGuests(guests.parts, now), now);
        else endDrain(guests.parts);
        guests.hostDirty = true;
        guests.touchAll();
        return;
      case "cordon":
      case "uncordon":
        setCordon(guests.parts, command.kind === "cordon");
        guests.hostDirty = true;
        guests.touchAll();
        return;
      case "hold": {
        const { subject, forMs: remainingMs, stamp: serial } = command;
        const owner = subject.startsWith("guest/")
          ? guests.parts.all.get(subject.slice("guest/".length))?.known?.owner
          : undefined;
        life.holds.order({ subject, serial, remainingMs, ...(typeof owner === "string" && { owner }) }, now);
        return;
      }
      case "stop": {
        const { guest, by, forMs, stamp: serial } = command;
        life.holds.stops.order({ guest, by, serial, ...(forMs !== undefined && { remainingMs: forMs }) }, now);
        return;
      }
      case "restarting":
        life.grace.begin(command, [...guests.parts.all.values()].some(hasCopyOrClaim), now);
        return;
      case "switching-off":
        here.switchingOff = true;
        guests.touchAll();
        return;
      case "confirm-dead":
        this.#confirmDead(life, command, now);
        return;
      case "change-voters":
      case "change-profile":
        change.begin(command, now);
        return;
      case "reset-quorum":
        if (change.reset(command, now)) onConfigChange(life, now);
        return;
    }
  }

  #confirmDead({ guests, claimant }: AgentRun, { host, operator }: ConfirmDead, now: Now): void {
    const inc = guests.newestIncarnation(host);
    guests.onConfirmedOff(host, inc);
    claimant.confirmDead(host, inc, now, operator);
  }

  /** Runs all due work, repeating until no more becomes due. */
  #finish(life: AgentRun, now: Now, aheadMs: number): void {
    const { holder, claimant, gossip, gathering, guests, change, here } = life;
    const clearing = this.#reincarnate(life, now);
    here.clearing = clearing !== "none";
    holder.pause(clearing === "reboot" || !here.hypervisor);
    change.tick(now);
    life.voter?.state.long.tick(now);
    if (isSwitchedOff(guests.parts)) life.longLease.giveBack();
    life.grace.tick(now);
    if (life.longLease.tick(now)) guests.onLeaseChange();
    guests.applyStops();
    const leased = holder.isLeased(now);
    if (leased !== this.#wasLeased) {
      this.#wasLeased = leased;
      if (leased) gathering.onLease(now);
      guests.onLeaseChange();
    }
    claimant.tick(now);
    gossip.tick(now);
    life.collection.tick(now);
    let rounds = 0;
    do {
      if (++rounds > roundsMax) throw new TypeError("guest evaluation does not converge");
      // Apply the proposal outcomes first. An evaluation without them would repeat the proposal, and a second claim on
      // top of this host's own claim looks like a lost claim.
      guests.onOutcomes(claimant.takeOutcomes(), now);
      guests.run(now, clearing !== "none");
      claimant.flush(now);
    } while (guests.nextMs <= now.bootMs);
    holder.tick(now, aheadMs);
    if (here.observedOnce) {
      guests.advertise(now);
      gossip.flush();
    }
    this.#feed(life);
    holder.orderKeeper(life.bootId);
    this.#nextWakeMs = this.#earliestWake(life, now);
  }

  /** Protocol step 9, also after a reboot: stops the old incarnation's guests, then begins the next incarnation. */
  #reincarnate(life: AgentRun, now: Now): "none" | "fenced" | "reboot" {
    const { holder, guests } = life;
    if (!life.rebootPending && !holder.isFenced) return "none";
    const reason = life.rebootPending ? "reboot" : "fenced";
    if (!guests.clearOldIncarnation(now)) return reason;
    const inc = holder.identity.inc + 1;
    holder.reincarnate({ nonce: `${life.nonce}.${inc}`, bootId: life.bootId });
    life.rebootPending = false;
    guests.hostDirty = true;
    guests.touchAll();
    return "none";
  }

  #feed(life: AgentRun): void {
    const until = life.holder.validUntil?.bootMs ?? 0;
    if (!life.guests.feedDirty && until === this.#fedUntilMs) return;
    life.guests.feedDirty = false;
    this.#fedUntilMs = until;
    const feed = buildFeed(life.guests.parts, life.bootId, life.earlierFeed);
    if (feed !== undefined) this.#outbox.feed(feed);
  }

  #earliestWake(life: AgentRun, now: Now): number {
    const { holder, claimant, gossip, guests, change } = life;
    const lease = holder.isLeased(now) ? (holder.validUntil?.bootMs ?? 0) : Number.POSITIVE_INFINITY;
    const clearing = life.rebootPending || holder.isFenced ? now.bootMs + 500 : Number.POSITIVE_INFINITY;
    return Math.max(
      now.bootMs,
      Math.min(
        holder.nextRenewMs,
        claimant.nextResendMs,
        gossip.nextWakeMs,
        guests.nextMs,
        change.nextWakeMs,
        lease,
        life.longLease.nextMs,
        life.holds.nextMs,
        life.holds.stops.nextMs,
        life.collection.nextMs,
        life.grace.nextMs,
        clearing,
      ),
    );
  }
}
