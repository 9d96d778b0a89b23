/** Builds a host's state machines from the records that the previous agent run left on disk. */

import type { StartEvent } from "../base/events.ts";
import type { HostInit } from "../base/host.ts";
import { Membership } from "../base/membership.ts";
import type { Outbox } from "../base/outbox.ts";
import type { Random } from "../base/random.ts";
import type { DeadManTimes } from "../base/ready.ts";
import { defaultRetentionMs } from "../base/retention.ts";
import { after, earlier, type Now } from "../base/time.ts";
import { Claimant } from "../claimant/claimant.ts";
import type { ClaimantDependencies } from "../claimant/dependencies.ts";
import { Pins } from "../claimant/pins.ts";
import { Collection } from "../collection/collection.ts";
import { permitOf } from "../dead-man/feed-permit.ts";
import type { Identity } from "../formats/records.ts";
import { Gossip } from "../gossip/gossip.ts";
import { StartupBarrier } from "../gossip/startup-barrier.ts";
import { ClaimPace } from "../guests/claiming/claim-pace.ts";
import { DomainReports } from "../guests/claiming/domain-reports.ts";
import { earlierClaims } from "../guests/claiming/earlier-claims.ts";
import { notePinnedHolder } from "../guests/claiming/pinned-elsewhere.ts";
import { lacksPoolRecord } from "../guests/claiming/shared-pools.ts";
import type { LocalState } from "../guests/context.ts";
import { GuestController } from "../guests/guest-controller.ts";
import { storedDrain } from "../guests/leaving/drain-terms.ts";
import { storedLastRuns } from "../guests/leaving/last-runs.ts";
import { SlotRequests } from "../guests/orders/slot-requests.ts";
import { StopCommands } from "../guests/orders/stop-commands.ts";
import { inheritOwners } from "../guests/running/disk-fence.ts";
import { guardToState, handoverWaitMs } from "../guests/running/guarding.ts";
import { HoldOrders } from "../hold/hold-orders.ts";
import { LeaseReturn } from "../hold/lease-return.ts";
import { LongLease } from "../hold/long-lease.ts";
import { RestartGrace } from "../hold/restart-grace.ts";
import { Holder } from "../holder/holder.ts";
import { ExtendedLeases } from "../lease-extender/extended-leases.ts";
import { hashText } from "../placement/rendezvous.ts";
import type { Rules } from "../rules/rules.ts";
import { HostShutdown } from "../shutdown/host-shutdown.ts";
import { Voter } from "../voter/voter.ts";
import { VoterSetChange } from "../voter-set/voter-set-change.ts";
import type { AgentRun } from "./agent-run.ts";
import { FormerHosts } from "./former-hosts.ts";
import { standbysWithGuests } from "./standby-hosts.ts";
import { StandbyQueries } from "./standby-queries.ts";

export interface AgentRunDependencies {
  readonly rules: Rules;
  readonly outbox: Outbox;
  readonly random: Random;
}

/** Begins an agent run. Its new number is persisted before any request that carries it is sent. */
export function startAgentRun(deps: AgentRunDependencies, init: HostInit, event: StartEvent, now: Now): AgentRun {
  const { rules, outbox, random } = deps;
  const { host, fleet, hypervisor } = init;
  const { durable, bootId, nonce } = event;
  const stored = durable.find((r) => r.kind === "config")?.value;
  const config = stored !== undefined && stored.number >= event.config.number ? stored : event.config;
  const membership = new Membership({ outbox }, { fleet, config });
  const before = durable.find((r) => r.kind === "identity")?.value;
  const earlierFeed = event.feed?.bootId === bootId ? event.feed : undefined;
  // A dead-man file from this boot with an empty store means that the disk was wiped, and the guests' claims lost.
  const isWiped = before === undefined && (earlierFeed?.guests.length ?? 0) > 0;
  const identity = nextIdentity(rules, before, isWiped ? { ...event, bootId: noBoot } : event);
  outbox.persist({ kind: "identity", value: identity });
  const holds = new HoldOrders({ rules, outbox }, durable, now);
  // Anything beyond an ordinary lease in the previous run's deadline came from a hold, and can be shortened.
  const validUntil = earlierFeed && earlier(earlierFeed.deadline, after(now, config.profile.fenceMs));
  const holder = new Holder({ rules, outbox, membership }, { host, identity, validUntil });
  const leaseReturn = new LeaseReturn({ rules, outbox, membership }, durable);
  if (earlierFeed !== undefined && !holds.isEmpty && !leaseReturn.isReturnedBy(identity.inc))
    holder.hold(earlierFeed.deadline, now);
  const longLease = new LongLease({ self: host, hypervisor, rules, outbox, membership, holder, holds, leaseReturn });
  const startupBarrier = new StartupBarrier(
    { late: holder.late, membership },
    { self: host, powerUpMs: rules.powerUpMs(init.powerUpWaitMs ?? 0) },
    now,
  );
  const resourcesOf: ClaimantDependencies["resourcesOf"] = (guest, intent) => guests.resourcesOf(guest, intent);
  const pins = new Pins({ rules, outbox }, init, durable);
  const claimant = new Claimant({
    pins,
    onInheritedOwners: (guest, hosts) => inheritOwners(guests.context, guest, hosts),
    onPinnedHolder: (guest, value, at) => notePinnedHolder(guests.context, guest, value, at),
    rules,
    outbox,
    membership,
    holder,
    random,
    startupBarrier,
    stops: holds.stops,
    self: host,
    resourcesOf,
    lacksPoolRecord: (guest, version) => lacksPoolRecord(guests.context, guest, version),
    earlierClaims: (guest) => earlierClaims(guests.context, guest),
    advertisedInc: (other): number => gossip.store.hosts.get(other)?.inc ?? 0,
    fencesDisks: (guest) => guests.fencesDisks(guest),
    guardOf: (guest) => guardToState(guests.context, guests.context.all.get(guest)),
    handoverWaitMs: (guest, value, at) => handoverWaitMs(guests.context, guests.context.all.get(guest), value, at),
  });
  const gossip = new Gossip({ outbox, membership, random }, { self: host, life: identity.life }, now);
  const here = initialLocalState(init, event, earlierFeed ?? config.profile, now);
  const guests: GuestController = new GuestController({
    self: host,
    rules,
    outbox,
    membership,
    holder,
    claimant,
    gossip,
    pins,
    reports: new DomainReports({ self: host, rules, gossip, outbox }, durable),
    startupBarrier,
    here,
    holds,
    keepsLease: (other, at) => extendedLeases.isExtended(other, Number.POSITIVE_INFINITY, at),
    isOnStandby: (other, at) => extendedLeases.isOnStandby(other, at),
  });
  guests.load(durable, earlierFeed);
  const disk = durable.find((r) => r.kind === "voter-disk")?.value.voter;
  const voter =
    disk === undefined
      ? undefined
      : new Voter({ rules, outbox, membership }, { disk, self: host, life: identity.life, holds, durable }, now);
  if (init.standby === true) voter?.extendForgottenLeases(now);
  const members = () => [...startupBarrier.listed, ...gossip.store.hosts.keys()];
  const shared = { rules, outbox, membership, holder, voter, random, self: host, hypervisor, members, holds };
  const standbys = (at: Now) => standbysWithGuests(guests.context, extendedLeases.list(at), at);
  const change = new VoterSetChange({ ...shared, standbys }, now);
  const extendedLeases: ExtendedLeases = new ExtendedLeases(shared);
  const grace = new RestartGrace({ ...shared, longLease, gossip }, earlierFeed);
  // A container keeps its kernel's boot id, but loses the dead-man's file.
  const hasBooted = identity.bootId !== bootId || (hypervisor && earlierFeed === undefined);
  const stopCommands = new StopCommands(guests.context);
  return {
    collection: new Collection({ ...guests.context, voter, random }, now),
    bootId,
    nonce,
    earlierFeed,
    pins,
    rebootPending: identity.bootId !== bootId,
    membership,
    holder,
    extendedLeases,
    standbyQueries: new StandbyQueries(guests.context),
    holds,
    stopCommands,
    formerHosts: new FormerHosts(guests.context, voter),
    slotRequests: new SlotRequests(guests, stopCommands),
    shutdown: new HostShutdown(guests, hasBooted, now),
    leaseReturn,
    longLease,
    grace,
    claimant,
    gossip,
    startupBarrier,
    guests,
    voter,
    change,
    here,
  };
}

/**
 * Placeholder boot id for the first incarnation after a wiped disk. It matches no boot, so the guests are stopped as
 * after a reboot, even if the agent restarts before that is done.
 */
export const noBoot = "none: the disk was empty";

function nextIdentity(
  rules: Rules,
  before: Identity | undefined,
  { nonce, bootId, formerInc = 0 }: StartEvent,
): Identity {
  if (before === undefined) return { inc: formerInc + 1, nonce, bootId, life: firstRunNumber(nonce) };
  return { ...before, life: rules.nextLife(before.life, hashText(nonce)) };
}

/** Uses 48 bits of the nonce, so that a host with a wiped disk does not reuse its earlier run numbers. */
function firstRunNumber(nonce: string): number {
  return 1 + (hashText(nonce) % 65_536) * 4_294_967_296 + hashText(`${nonce}/life`);
}

function initialLocalState(init: HostInit, event: StartEvent, deadManTimes: DeadManTimes, now: Now): LocalState {
  const { hypervisor, balances = false, retentionMs = defaultRetentionMs } = init;
  return {
    hypervisor,
    hypervisorUp: hypervisor,
    obstacles: new Map(),
    readinessFrom: new Set(),
    drawbacks: new Map(),
    localGuests: new Set(),
    pinned: new Set(),
    wantsPins: false,
    heldRecords: new Map(),
    homes: new Map(),
    weight: 1,
    memoryFreeKib: hypervisor ? Number.MAX_SAFE_INTEGER : 0,
    memoryForGuestsKib: Number.MAX_SAFE_INTEGER,
    bootId: event.bootId,
    ...storedDrain(event),
    lastRuns: storedLastRuns(event.durable),
    offeredTerms: undefined,
    deadManTimes,
    leaseEndMs: event.feed?.bootId === event.bootId ? permitOf(event.feed).leaseEndMs : 0,
    guard: undefined,
    isArmed: false,
    deadManSeenMs: Number.NEGATIVE_INFINITY,
    frozen: new Set(),
    surrendered: new Set(),
    unrecorded: [],
    holdsWrites: false,
    stores: { failoverMs: init.storeFailoverMs, byHost: new Map(), users: [] },
    deadManStoppedMs: undefined,
    observedOnce: !hypervisor,
    confirmedOff: new Map(),
    awaitedHosts: new Map(),
    moving: new Set(),
    policySeen: false,
    hasNoHistory: !event.durable.some(({ kind }) => kind === "promised" || kind === "owned"),
    samePolicySinceMs: undefined,
    clearing: false,
    switchingOff: false,
    shutdown: undefined,
    awaitsSlot: false,
    startedMs: now.bootMs,
    load: 0,
    memoryPendingKib: 0,
    memoryPromisedKib: 0,
    claiming: 0,
    claimPace: new ClaimPace(),
    starting: 0,
    matches: [],
    prefers: [],
    policy: "",
    newlyWanted: 0,
    policyReceivedMs: 0,
    plans: { tookMs: new Map(), claimMs: 0, isUrgent: false, fresh: new Set(), nextMs: Number.POSITIVE_INFINITY },
    retentionMs,
    balances,
    balanceMs: 0,
  };
}
