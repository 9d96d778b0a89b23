/**
 * Every decision that safety depends on, each as a small pure function.
 *
 * The state machines call these rules and make no such decision themselves, so a reader finds each rule of the protocol
 * by name, and the simulator can weaken exactly one at a time. Production builds use only the frozen
 * {@link productionRules}: no product package imports `@berth/claims/testing`, which accepts other rules.
 */

import { ballotFloor, compareBallots } from "../base/ballot.ts";
import type { DeadManObservation, FrozenState } from "../base/dead-man-types.ts";
import { epochFloor, isFirstEpoch } from "../base/epochs.ts";
import type { ActionOutcome } from "../base/events.ts";
import type { DrainLimit } from "../base/move-state.ts";
import { claimLeaseMs, grantMs } from "../base/profile.ts";
import { isQuorum } from "../base/quorum.ts";
import type { DeadManFeed, FeedGuest } from "../base/ready.ts";
import { type StateVersion, versionAfterRename } from "../base/state-version.ts";
import type { LateWrites } from "../base/store-report.ts";
import { bothPassed, type Deadline, eitherPassed, type Now } from "../base/time.ts";
import type {
  Ballot,
  ClaimValue,
  Configuration,
  HostId,
  KnownHost,
  Profile,
  PromisedGuest,
  Register,
  VoterId,
} from "../base/types.ts";
import type { Hold, HoldOrder, StopOrder } from "../formats/hold-messages.ts";
import type { DurableRecord } from "../formats/records.ts";
import type { RegisterValue } from "../formats/registers.ts";
import { placementRules } from "../placement/placement-rules.ts";
import { guardRules } from "./guard-rules.ts";
import { jobRules } from "./job-rules.ts";
import { lateWriteRules } from "./late-write-rules.ts";
import { endsWith } from "./lifetimes.ts";
import { pinRules } from "./pin-rules.ts";
import { replicaRules } from "./replica-rules.ts";
import { shutdownRules } from "./shutdown-rules.ts";
import { standbyRules } from "./standby-rules.ts";

export interface LeaseView {
  /** This voter's grant has not yet expired on both clocks. */
  readonly live: boolean;
  /** The voter started less than D_A ago and does not know what it granted before. */
  readonly quarantined: boolean;
  /** The voter lost contact with most hosts, and regained it less than 5 s ago. */
  readonly heldDown: boolean;
  /** The host is on hold: its guests do not fail over, whether it has a lease or not. */
  readonly onHold: boolean;
}

export interface ResumeView {
  readonly leased: boolean;
  /** This host has the claim, under its current incarnation. */
  readonly owned: boolean;
  readonly deadManAlive: boolean;
}

export const productionRules = Object.freeze({
  // Clocks and times: protocol, steps 3 to 5.

  /** A holder's deadline has passed when either clock has reached it. */
  holderPassed: eitherPassed,
  /** A voter's deadline has passed when both clocks have reached it. */
  voterPassed: bothPassed,
  /** D_A: long enough for the host with the slowest clock to have stopped its guests, on the fastest voter clock. */
  grantMs,
  /** A restarted voter has forgotten its grants, so it waits out the longest possible one (protocol, step 2). */
  quarantineMs: (config: Configuration): number => Math.max(grantMs(config.profile), config.quarantineMs ?? 0),
  /** A claim needs T_fence/4 of remaining lease time to complete. */
  leaseSuffices: (remainingMs: number, config: Configuration): boolean => remainingMs >= claimLeaseMs(config.profile),

  // Counting: protocol, step 1.

  /** A quorum is a set of voter ids. */
  isQuorum,
  /** Replies to an earlier agent run are dropped. */
  acceptsReply: (replyLife: number, life: number): boolean => replyLife === life,
  /**
   * Each agent run gets a new number, so that no ballot or renewal attempt is reused. The increment is random:
   * otherwise two machines with copies of one disk would count in step and accept each other's replies.
   */
  nextLife: (previous: number, random: number): number => previous + 1 + (random % 1_048_576),

  // Voter: protocol, steps 2, 6 and 7.

  /** Registers, hosts and seals are on disk before any reply is sent. */
  isDurable: (_record: DurableRecord): boolean => true,
  /** RENEW is permanently refused for an incarnation that is fenced or older than the newest known one. */
  refusesRenewal: isFenced,
  /** FENCE is acknowledged immediately for exactly those incarnations for which RENEW is refused. */
  isFenced,
  /** The same incarnation with a different nonce means that two machines share one identity. */
  isClone: (known: KnownHost, inc: number, nonce: string): boolean => inc === known.inc && nonce !== known.nonce,
  /** A newer incarnation is admitted only after the old one's lease has expired here, and not during quarantine. */
  mayAdvance: (lease: LeaseView): boolean => !lease.live && !lease.quarantined,
  /** A voter fences only after the lease has expired there, and never during quarantine, hold-down or a hold. */
  mayFence: (lease: LeaseView): boolean => !lease.live && !lease.quarantined && !lease.heldDown && !lease.onHold,
  /** An operator's word does not count against a host whose lease has just been extended: that host is alive. */
  believesOperator: (isExtended: boolean): boolean => !isExtended,
  /** A stored fence does not count during quarantine: it may come from a minority while the old lease continues. */
  fenceStands: (lease: LeaseView): boolean => !lease.quarantined,
  /** Ballots below this number are neither promised nor accepted, regardless of the register. */
  ballotFloor,
  /** A ballot is promised only if it is at least as high as every earlier promise. */
  mayPromise: (promised: Ballot, ballot: Ballot): boolean => compareBallots(ballot, promised) >= 0,
  /** A value is accepted only if its ballot is at least as high as every earlier promise. */
  mayAccept: (promised: Ballot, ballot: Ballot): boolean => compareBallots(ballot, promised) >= 0,
  /** A claim of a fenced incarnation is refused even if its ballot is high enough. */
  acceptsOwner: (known: KnownHost | undefined, value: ClaimValue): boolean =>
    value.owner === null || known === undefined || value.inc > known.fenced,
  /** A wiped disk is a different voter and must not reply under the old identity. */
  answersFor: (disk: VoterId, config: Configuration): boolean => config.voters.some((v) => v.voter === disk),
  /** A voter that has waited in vain for its copy repeats the change, or the set would tolerate one failure less. */
  repeatsMissedChange: (hasWaited: boolean): boolean => hasWaited,
  /** A sealed voter grants, promises, accepts and fences nothing. */
  answersWhenSealed: (): boolean => false,
  /** A voter that lost contact with most hosts for T_fence waits this long before it fences any host. */
  holdDownMs: (): number => 5_000,

  /** The state for the new voter set is copied from a majority of sealed voters, never from a single one. */
  copiesFrom: isQuorum,
  /** The changes since a baseline complete a snapshot, so only a sealed voter serves them. */
  endsSnapshot: (isSealed: boolean): boolean => isSealed,
  /** Registers are replaced, never modified, so any that is not the baseline's object is sent after the seal. */
  changedSinceBaseline: (baseline: Register | undefined, now: Register): boolean => baseline !== now,
  /** Pages of different baselines must not be combined. */
  isSameBaseline: (requested: string, kept: string): boolean => requested === kept,
  /** Copied registers take effect before the activation only on a voter that is not in the old set. */
  mergesBeforeActivation: (disk: VoterId, { previous }: Configuration): boolean =>
    previous?.voters.every(({ voter }) => voter !== disk) === true,
  /** Leases of a longer profile may still run, so a new configuration's quarantine must not end before this one. */
  coversQuarantine: (nextMs: number, remainingMs: number): boolean => nextMs >= remainingMs,
  /** A restart repeats the quarantine for a longer profile until the voter has served it in full. */
  hasServedQuarantine: (remainingMs: number): boolean => remainingMs === 0,
  /**
   * A lease covers only the dead-man times of the profile that granted it. So after a profile change they shrink
   * immediately, but grow only with the first lease under the new profile.
   */
  deadManMs: (beforeMs: number, profileMs: number, isGranted: boolean): number =>
    isGranted ? profileMs : Math.min(beforeMs, profileMs),
  /** A host stops driving a voter change once it has adopted the new configuration and has a lease from it. */
  needsCompleting: (taken: boolean, leased: boolean): boolean => !(taken && leased),
  /**
   * `reset-quorum` fences every host, including the survivors: the lost majority may have chosen claims that the
   * resetting voter never received.
   */
  fencesAtReset: (_isDead: boolean): boolean => true,
  /** A voter of an earlier configuration may have missed a reset, and with it a million incarnations of each host. */
  boundsIncarnations: (isCurrentVoter: boolean): boolean => isCurrentVoter,

  // Holder: protocol, steps 3 and 9.

  /** The lease counts from just before the request was sent. */
  leaseStart: <T>(sentAt: T, _ackedAt: T): T => sentAt,
  /** A reply is ignored if the lease that it grants has already expired. */
  ackInTime: eitherPassedNot,
  /** A new incarnation begins only when every protected guest of the old one is confirmed off. */
  mayReincarnate: (notConfirmedOff: number): boolean => notConfirmedOff === 0,

  // Lease extender: protocol, step 17.

  /** Only a grant that has not expired is extended: after that the voter may have fenced the host. */
  extendsGrant: (expires: Deadline, now: Now): boolean => !bothPassed(expires, now),

  // Claimant: protocol, step 7.

  /** Of two accepted values, the one with the higher ballot wins. */
  isHigher: (a: Ballot, b: Ballot): boolean => compareBallots(a, b) > 0,
  /** Another owner, or this host in an earlier incarnation, is fenced at a majority before it is replaced. */
  needsFence: (value: RegisterValue, me: HostId, inc: number): boolean =>
    value.owner !== null && (value.owner !== me || value.inc !== inc),
  /**
   * A host that advertises a newer incarnation owns nothing of its older one, so others need not leave those guests to
   * it. The fence is still required.
   */
  isOutlived: (value: Pick<ClaimValue, "owner" | "inc">, presentInc: number): boolean =>
    value.owner !== null && presentInc > value.inc,
  /** A claim also takes the guest's UUID and disks as resource claims, regardless of the guest's name. */
  takesMark: (_mark: string): boolean => true,
  /** A resource claim is free once the register of the guest that holds it names another run, or none. */
  isMarkFree: (runName: string, guest: RegisterValue | undefined): boolean =>
    guest === undefined || guest.owner === null || guest.run.name !== runName,
  /** A claim is written only with the UUID that its guest is promised with by then. */
  claimsPromisedUuid: (hasPromisedUuid: boolean): boolean => hasPromisedUuid,
  /** A disk's former hosts are fenced from it even if they used it for a guest of another name. */
  remembersFormerName: (fencesDisks: boolean): boolean => fencesDisks,
  /** A failover inherits the list of hosts that the previous owner had not yet fenced from the disks. */
  remembersUnfenced: (): boolean => true,
  /** The epoch grows with every change of ownership and never decreases. */
  nextEpoch: (current: number): number => current + 1,
  /** After a reset, claims outrank those of all earlier configurations, even ones that no survivor has seen. */
  epochFloor,

  // A guest starts from the state it last wrote: protocol, step 16.

  /** A claim keeps the state version that it finds in the register. */
  inheritedVersion: (found: StateVersion | undefined): StateVersion | undefined => found,
  /** A renamed guest requires the record of its former name, even if its new name's register has a higher version. */
  versionAfterRename,
  /**
   * A claim's epoch exceeds that of every known record, even if the registers were lost. Otherwise successive owners
   * would record under one epoch, and a fenced owner's record could outrank its successor's.
   */
  epochToExceed: (current: number, records: readonly (StateVersion | undefined)[]): number =>
    Math.max(current, ...records.map((version) => version?.epoch ?? 0)),
  /** A guest that was reported as running under a claim that a reset has lost needs a record of that run. */
  requiresLostRun: (isLost: boolean): boolean => isLost,
  /** A release writes the owner's newest version, which may not have reached the register yet. */
  releasedVersion: (own: StateVersion | undefined, found: StateVersion | undefined): StateVersion | undefined =>
    own ?? found,
  /** A start requires the record that the claim names. */
  requiredVersion: (claimed: StateVersion | undefined): StateVersion | undefined => claimed,
  /** A guest is resumed only after its start has been recorded. */
  awaitsFirstRecord: (isUnrecorded: boolean): boolean => isUnrecorded,
  /** A guest is released or restarted only after the state in which it stopped has been recorded, however long that takes. */
  awaitsLastRecord: (isUnrecorded: boolean): boolean => isUnrecorded,
  /** A guest migrates only after the record of its changed disks has been written and sent. */
  awaitsDiskRecord: (isUnsent: boolean): boolean => isUnsent,
  /** A guest started on other data than its record describes stays paused until a majority has the new version. */
  awaitsRecord: (blocksResume: boolean): boolean => blocksResume,
  /** A host that cannot start a guest does not claim it, and so fences nobody for it. */
  claimsDespite: (obstacle: string | undefined): boolean => obstacle === undefined,
  /** Nor does a host take a guest from its owner without the state record that the register names. */
  fencesWithRecord: (hasRecord: boolean): boolean => hasRecord,
  /** No running guest is stopped for a host that cannot start it. */
  stopsDespite: (obstacle: string | undefined): boolean => obstacle === undefined,
  /** A drain never disrupts a guest more than the operator allowed, whatever fails meanwhile. */
  drainLimit: (allowed: DrainLimit): DrainLimit => allowed,
  /** In gossip mode, a newly started host waits `freshMs` for other members' adverts before treating them as absent. */
  listensAtStartMs: (freshMs: number): number => freshMs,
  /** In gossip mode, no host claims a guest that an outage may merely have paused on its owner. */
  sparesPausedCopy: (mayBePaused: boolean): boolean => mayBePaused,
  /** In gossip mode, a lease can return before the adverts that show a paused copy to be stale. The copy awaits them. */
  resumeAwaitsAdvertsMs: (updateMs: number): number => updateMs,
  /**
   * A gossip claim without a process yields to any running copy, whatever its rank: it would start a duplicate. A claim
   * of an earlier incarnation also yields to any other claim.
   */
  claimYieldsTo: (hasPrecedence: boolean): boolean => hasPrecedence,
  /** In gossip mode, a copy that has run yields only to a report that was confirmed after the conflict was seen. */
  yieldsToReport: (isConfirmed: boolean): boolean => isConfirmed,
  /** A guest that was never claimed waits for a host that has not reported its domains. */
  awaitsReport: (isMissing: boolean): boolean => isMissing,
  /** A guest that was never claimed waits for a host that last reported a copy of it, however long ago. */
  awaitsReportedCopy: (mayRun: boolean): boolean => mayRun,
  /** So does a guest that a host has left to libvirt, whatever its register says. */
  awaitsUnmanagedCopy: (mayRun: boolean): boolean => mayRun,
  /** A report from another machine with the same host name says nothing about the domains of the first. */
  keepsReport: (isOtherMachine: boolean): boolean => isOtherMachine,
  /** A voter denies a clone the first claim of a guest that its original has reported. */
  deniesClone: (isReportedByOriginal: boolean): boolean => isReportedByOriginal,
  /** A new guest of a shared pool waits while another host may use the pool, or has a record that this host lacks. */
  awaitsPool: (mayBeUsedElsewhere: boolean): boolean => mayBeUsedElsewhere,

  replicas: replicaRules,
  pins: pinRules,
  endsWith,
  /** The register of a deleted guest does not show where a restored copy runs, so its next claim counts as a first. */
  isFirstClaim: (epoch: number, isNameReused: boolean): boolean => epoch === 0 || isNameReused,

  // Guests on this host: protocol, steps 8, 10 and 12.

  /** With `disk_fence`, a guest is not started while a former owner may still reach its disks. */
  startsUnfenced: (unfenced: number): boolean => unfenced === 0,

  /** A guest is started paused, and these conditions are checked again just before it is resumed. */
  mayResume: (view: ResumeView): boolean => view.leased && view.owned && view.deadManAlive,
  /** A running guest without a lease is suspended by the agent too, not by the dead-man alone. */
  mustSuspend: (leased: boolean): boolean => !leased,
  /** A released claim is deleted from disk before the release is sent to the voters. */
  forgetsBeforeTelling: (): boolean => true,
  /** A guest removed from policy resumes after a pause like any other, because the removal may be a mistake. */
  resumesDropped: (): boolean => true,
  /**
   * A running guest becomes unmanaged once all hosts have had the same policy without it for this long. @default 10
   * min, enough to revert an accidental change
   */
  mayLeaveRunning: (agreedMs: number): boolean => agreedMs >= 600_000,
  /** A local copy of a guest that is not promised here but owned elsewhere was started manually, and is stopped. */
  stopsStray: (ownedElsewhere: boolean): boolean => ownedElsewhere,
  /** No lease covers a copy under a name that policy lacks, so the guest is not claimed while that copy may run. */
  awaitsRenamedCopy: (mayRun: boolean): boolean => mayRun,
  /** A copy under a name that policy lacks is suspended while the guest's owner runs it too. */
  suspendsRenamedCopy: (ownerRunsIt: boolean): boolean => ownerRunsIt,
  /** A renamed copy that was started past the hook stops with the lease, because its report may reach no other host. */
  suspendsIsolatedCopy: (hasNoLease: boolean): boolean => hasNoLease,
  /** Saved memory is restored only under the claim that saved it, since a later owner may have written to the disks. */
  restoresSaved: (underThisClaim: boolean): boolean => underThisClaim,
  /**
   * A pause counts as manual if neither agent nor dead-man ordered one since the guest was last observed running, or so
   * shortly before that it could have taken effect late. An uncertain pause counts as Berth's own and is resumed, so
   * that no guest stays paused by accident.
   */
  isPausedByHand: (stoppedMs: number, runningMs: number): boolean => stoppedMs < runningMs - 5_000,
  /**
   * A copy that is being adopted stops with the lease if it ran under Berth before, in gossip mode. A guest that
   * predates Berth does not.
   */
  protectsAdopted: (ours: boolean): boolean => ours,
  /**
   * Any copy stops with the lease once its claim is proposed: the claim may be chosen, and then fail over, without this
   * host learning of it.
   */
  protectsFromProposal: (): boolean => true,
  /**
   * A copy that was found paused is kept only under the first claim. Under a later one, another host may have run the
   * guest and written to its disks since.
   */
  keepsFoundCopy: isFirstEpoch,
  /** A release is sent only when the guest's process is confirmed gone. */
  confirmedGone: (state: "running" | "paused" | "off"): boolean => state === "off",

  // Live migration: protocol, step 14.

  /**
   * The owner confirms the destination's copy only if the hypervisor reports the migration complete. After any other
   * outcome the guest may have continued on the source.
   */
  vouchesForCopy: (outcome: ActionOutcome): boolean => outcome === "done",
  /** A migrated copy is resumed only under the claim that directly follows the release with its ticket. */
  resumesArrived: (ticket: string, before: RegisterValue | undefined): boolean => before?.run.name === ticket,
  /** A migrated copy that the owner does not confirm is destroyed after a timeout. */
  dropsUnvouched: (): boolean => true,
  /** A migration is canceled while enough of the lease remains to pause the guest cleanly. */
  goesOnMoving: (spareLeaseMs: number): boolean => spareLeaseMs > 0,

  // Holds: protocol, step 15.

  /** A hold is a long lease, granted by a majority like any other. The hold order alone keeps no guest running. */
  isHoldGranted: isQuorum,
  /** D_A for a long lease of `leaseMs`, including the clock drift over that time. */
  longGrantMs: (profile: Profile, leaseMs: number): number =>
    grantMs({ ...profile, fenceMs: Math.max(leaseMs, profile.fenceMs) }),
  /** The host shortens its own lease before it asks the voters to shorten their grants. */
  cutsBeforeAsking: (): boolean => true,
  /** A delayed request does not shorten the lease that a later request obtained. */
  isLaterHold: (requested: Pick<Hold, "life" | "attempt">, before: Pick<Hold, "life" | "attempt">): boolean =>
    requested.life > before.life || (requested.life === before.life && requested.attempt >= before.attempt),
  /** New voters wait only D_A, so an old voter is not sealed while it has a long lease outstanding. */
  maySeal: (longLeases: number): boolean => longLeases === 0,
  /** Only the host that owned a held guest can claim it. */
  mayClaimHeld: (hold: Pick<HoldOrder, "owner"> | undefined, host: HostId | null): boolean =>
    hold === undefined || host === null || host === hold.owner,
  /** Berth neither starts nor stops a held guest. */
  leavesHeldAlone: (isHeld: boolean): boolean => isHeld,
  /** An unknown hold that is no newer than an evicted one has ended, whatever a returning host believes. */
  isEvictedHold: (serial: number, evicted: number): boolean => serial <= evicted,
  /** A stop takes effect only once it is chosen in the guest's register, so that a failed one cannot return. */
  awaitsStopBallot: (): boolean => true,
  /** A new order is stored even beside a fenced owner, whom it grants nothing, or the next claim would miss it. */
  storesOrderOfFenced: (addsOnlyOrder: boolean): boolean => addsOnlyOrder,
  /** Every write of a register keeps its stop order, so a host that missed the stop learns of it with its claim. */
  inheritedStop: (found: StopOrder | undefined): StopOrder | undefined => found,
  /**
   * A timed stop counts down only in the hosts' copies, so one that the owner finds in its register alone may be long
   * over. If it was confirmed, a majority has a copy, which reaches the owner and restores the field.
   */
  dropsUnknownStop: (found: StopOrder, known: StopOrder | undefined): boolean =>
    (found.remainingMs ?? 0) > 0 && found.serial > (known?.serial ?? -1),
  /** An owner that has been without a lease reads the register before it starts the guest again. */
  rereadsRegister: (mayHaveMissedStop: boolean): boolean => mayHaveMissedStop,
  /** A new order outranks the one that it replaces in the register, whatever the clocks say. */
  nextStopSerial: (wanted: number, current: number): number => Math.max(wanted, current + 1),
  /** A stop overrides policy. */
  obeysStop: (): boolean => true,
  /** Every majority has a voter that knows of a confirmed stop, so a host that missed the stop cannot win the guest. */
  mayClaimStopped: (isStopped: boolean, host: HostId | null): boolean => !isStopped || host === null,
  /** A shutdown counts as the guest's own request to stay off only if Berth did not ask for it. */
  isOwnShutdown: (cause: string | undefined, wasAsked: boolean): boolean => cause === "shutdown" && !wasAsked,
  /** Stop orders spread with hold messages, and from the old voters to the new ones during a voter change. */
  learnsStopsFrom: (_kind: string): boolean => true,
  /** A stop or its end is reported as done only when a majority has it on disk. */
  isStopConfirmed: isQuorum,
  /** The guests of a held host wait for that host, even if it has begun a new incarnation. */
  awaitsHeldHost: (isHeld: boolean): boolean => isHeld,
  /** A drained host takes back a guest that it has just handed over, if no other host can run it. */
  takesBack: (isRecent: boolean): boolean => isRecent,
  /** A restarted agent keeps its long lease until a majority answers: the voters may be restarting too. */
  returnsGrace: (isAnswered: boolean): boolean => isAnswered,
  /** A voter whose restart costs the quorum has every host take a long lease first. */
  coversLostQuorum: (isVoter: boolean): boolean => isVoter,
  shutdown: shutdownRules,
  standby: standbyRules,
  jobs: jobRules,
  guard: guardRules,
  lateWrites: lateWriteRules,

  // Registers of former guests: protocol, step 18.

  /** Everyone who was asked must reply: an unreachable member may have a copy, an unreachable voter an old claim. */
  isUnanimous: (requested: readonly HostId[], responded: readonly HostId[]): boolean =>
    requested.every((host) => responded.includes(host)),
  /** The collector asks every member that this host knows of. */
  asksSameMembers: (requested: number, known: number): boolean => requested === known,
  /**
   * The epoch and the state version matter for as long as a host tracks the guest, or has a domain, saved memory or a
   * state record of it.
   */
  hasForgotten: (isTracked: boolean, hasRemains: boolean): boolean => !isTracked && !hasRemains,
  /** A claim that was never released grants nothing once its incarnation is fenced. */
  isClaimObsolete: (isFenced: boolean): boolean => isFenced,
  /** The register of a UUID or disk is obsolete once the guest that held it has no register. */
  isMarkObsolete: (guestHasRegister: boolean): boolean => !guestHasRegister,
  /** A register is erased or deleted only while the collector's ballot is its last promise. */
  mayErase: (promised: Ballot, ballot: Ballot): boolean => compareBallots(promised, ballot) === 0,
  /** A deleted register's promise stays in force. */
  keepsFloor: (): boolean => true,
  /** Nothing is deleted once a voter change is proposed: a copy in progress would bring it back. */
  mayCollect: (isChanging: boolean): boolean => !isChanging,
  /** A voter that was not active in the set before has missed its deletions, so the copy replaces its registers. */
  replacesOwnRegisters: (wasActive: boolean): boolean => !wasActive,

  // Lost stores: protocol, step 19.

  /**
   * A guest leaves a lost store only if another host has reached the store for the whole time, because hosts recover
   * from a shared outage minutes apart.
   */
  leavesLostStore: (overlapMs: number | undefined, afterMs: number): boolean =>
    overlapMs !== undefined && overlapMs >= afterMs,
  /** A failed probe moves no guest unless the guest's own I/O has stalled too, and for just as long. */
  stalledMs: (observedMs: number | undefined): number | undefined => observedMs,
  /** A peer's report of working storage is taken to be as old as it can be, because it may predate a shared outage. */
  storeReportDelayMs: (longestMs: number): number => longestMs,
  /**
   * A guest is released only if its writes in flight end with the connections, or are refused by storage locks or a
   * fence. `disk_fence: wait` does not qualify, because it would keep the guest off while this host is alive.
   */
  outrunsLateWrites: (lateWrites: LateWrites, fence: PromisedGuest["diskFence"]): boolean =>
    lateWrites === "none" || (lateWrites !== "possible" && fence !== "confirmed"),
  /** The claim is released only when the dead-man has confirmed the freeze. */
  awaitsFreeze: (): boolean => true,
  /** The next owner fences this host only if its kernel may still write, as a power fence ends its other guests. */
  releasesUnfenced: (lateWrites: LateWrites): boolean => lateWrites !== "none",
  /** A surrendered guest is never thawed, whatever the dead-man's file says: its claim may be released already. */
  staysSurrendered: (wasSurrendered: boolean): boolean => wasSurrendered,

  // Placement and start order: docs/placement.md. Weakening these rules cannot cause split brain; each has its own
  // simulator scenario.

  placement: placementRules,
  /** A host checks its own free memory despite the plan, so stale adverts can delay a start but never overcommit. */
  fitsOwnBooks: (leftKib: number, memoryKib: number): boolean => leftKib >= memoryKib,
  /** A host that is late with a renewal gets no guests. */
  shunsLateHost: (isLate: boolean): boolean => isLate,
  /** A guest that no host has claimed is planned again. */
  plansAgain: (): boolean => true,
  /** A host's newly begun claims do not count as its load while the same guests are being planned. */
  countsClaimsOnce: (): boolean => true,
  /** New guests are not placed while their policy is still spreading to other hosts. */
  awaitsPolicy: (isSpreading: boolean): boolean => isSpreading,
  /** How long after its own boot a host leaves guests to an owner that has not been reachable since. */
  powerUpMs: (settingMs: number): number => settingMs,
  /** A start waits for the guests that it depends on, two minutes at most. */
  startWaits: (waitedMs: number): boolean => waitedMs < 120_000,
  /** If the promise defines when a guest is up, merely running is not enough. */
  isUp: (asPromised: boolean): boolean => asPromised,
  /**
   * Restart backoff: 10 s after the second consecutive short run, doubling up to 5 min. There is none after the first,
   * because a guest may reboot by powering off.
   */
  crashPauseMs: (shortRuns: number): number => (shortRuns < 2 ? 0 : Math.min(300_000, 10_000 * 2 ** (shortRuns - 2))),
  /** The hypervisor lists a guest while it starts, but a failed start counts neither as a run nor as a crash. */
  countsFailedStartAsRun: (): boolean => false,
  /** After three short runs the guest moves, but only once: if it crashes on two hosts, the guest is at fault. */
  triesAnotherHost: (shortRuns: number, hasTried: boolean): boolean => shortRuns >= 3 && !hasTried,
  /** Automatic balancing runs only while the fleet is healthy and steady. */
  mayBalance: (isCalm: boolean): boolean => isCalm,

  // Dead-man: protocol, step 4.

  /** At boot, and with the file of another boot, the deadline counts as passed. */
  feedCounts: (feed: DeadManFeed | undefined, bootId: string): feed is DeadManFeed =>
    feed !== undefined && feed.bootId === bootId,
  /** A guest counts as stopped only if its process is gone, or is suspended with no resume in flight. */
  isStopped: (guest: Pick<FeedGuest, "resumeInFlight">, state: DeadManObservation["state"]): boolean =>
    state === "off" || (state === "paused" && !guest.resumeInFlight),
  /** A hypervisor reports "paused" with disk requests still in flight. Only the suspend's return proves them done. */
  isDrained: (suspendReturned: boolean, _state: DeadManObservation["state"] | undefined): boolean => suspendReturned,
  /** A suspended copy releases its disk locks, or the guest could start nowhere while its old host is partitioned. */
  letsGoOfDisks: (): boolean => true,
  /** Hung requests are destroyed with their connection, or the kernel would send them later over newer data. */
  seversConnections: (): boolean => true,
  /** If the kernel is the storage client, requests in flight outlive the process, and must be held back (step 28). */
  endsWithProcess: (kernelStorage: boolean, drained: boolean): boolean => drained || !kernelStorage,
  /** At +K1 whatever is not confirmed stopped is frozen or killed. */
  killsUnconfirmed: (): boolean => true,
  /** A guest that could resume on this host is frozen instead of killed, which preserves its memory. */
  freezes: (owned: boolean): boolean => owned,
  /** Sending the signal proves nothing: only the process state that the kernel reports counts. */
  frozenState: (seen: FrozenState): FrozenState => seen,
  /** A frozen process repeats its pending writes when thawed, even if paused, so a thaw is checked like a resume. */
  mayThaw: (leased: boolean, owned: boolean): boolean => leased && owned,
  /** An NFSv4 client refuses writes under a lost lock only while the process that held the lock exists. */
  mayKillFrozen: (storage: Extract<FrozenState, { kind: "frozen" }>["storage"]): boolean => storage === "responds",
  /** A frozen process cannot release its locks, and responsive storage honors them indefinitely. */
  blocksSuccessor: (holdsLocks: boolean): boolean => holdsLocks,
});

function isFenced(known: KnownHost, inc: number): boolean {
  return inc <= known.fenced || inc < known.inc;
}

function eitherPassedNot(deadline: Parameters<typeof eitherPassed>[0], now: Parameters<typeof eitherPassed>[1]) {
  return !eitherPassed(deadline, now);
}

/** The shape of the rules; a mutant is `{ ...productionRules, oneRule: weaker }`. */
export type Rules = typeof productionRules;
