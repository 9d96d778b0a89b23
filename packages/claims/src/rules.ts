/**
 * Every decision that safety hangs on, as one small pure function each.
 *
 * The machines ask these and decide nothing by themselves, so that a reader finds each rule of the protocol by its name
 * and the simulator can weaken exactly one of them at a time. Production builds have only the frozen
 * {@link productionRules}: the entry that takes others (`@berth/claims/testing`) is not imported by any product package.
 */

import { ballotFloor, compareBallots } from "./ballot.ts";
import { runName } from "./claimant/unfenced.ts";
import type { DeadManObservation, FrozenState } from "./dead-man/boundary.ts";
import type { ActionOutcome } from "./events.ts";
import type { Hold, HoldOrder } from "./hold/hold-messages.ts";
import type { DrainLimit } from "./move/move-state.ts";
import { placementRules } from "./placement/placement-rules.ts";
import { claimLeaseMs, grantMs } from "./profile.ts";
import { isQuorum } from "./quorum.ts";
import type { DeadManFeed, FeedGuest } from "./ready.ts";
import type { DurableRecord } from "./records.ts";
import { replicaRules } from "./replica-rules.ts";
import type { StateVersion } from "./state-version.ts";
import type { LateWrites } from "./store-report.ts";
import { bothPassed, type Deadline, eitherPassed, type Now } from "./time.ts";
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
} from "./types.ts";

/** The voter's view of a lease when a claimant wants it ended. */
export interface LeaseView {
  /** A grant of this voter has not run out on both clocks. */
  readonly live: boolean;
  /** The voter started less than D_A ago and does not know what it granted before. */
  readonly quarantined: boolean;
  /** The voter was deaf to most hosts and hears them again since less than 5 s. */
  readonly heldDown: boolean;
  /** An operator holds the host: its guests wait for it, lease or not. */
  readonly onHold: boolean;
}

/** What stands before a resume. */
export interface ResumeView {
  readonly leased: boolean;
  /** The claim is this host's, under its present incarnation. */
  readonly owned: boolean;
  readonly deadManAlive: boolean;
}

/** The only rules of the product. */
export const productionRules = Object.freeze({
  // Clocks and times: protocol, steps 3 to 5.

  /** A holder's deadline has passed when either clock has reached it. */
  holderPassed: eitherPassed,
  /** A voter's deadline has passed when both clocks have reached it. */
  voterPassed: bothPassed,
  /** D_A: long enough for the slowest host to be dead on the fastest voter clock. */
  grantMs,
  /** A voter that starts knows nothing of its grants, so it waits out the longest of them (protocol, step 2). */
  quarantineMs: (config: Configuration): number => Math.max(grantMs(config.profile), config.quarantineMs ?? 0),
  /** A claim needs T_fence/4 of lease left to finish in. */
  leaseSuffices: (remainingMs: number, config: Configuration): boolean => remainingMs >= claimLeaseMs(config.profile),

  // Counting: protocol, step 1.

  /** A quorum is a set of voter ids. */
  isQuorum,
  /** Replies to an earlier life are dropped. */
  acceptsReply: (replyLife: number, life: number): boolean => replyLife === life,
  /**
   * Every start is another life, so that no ballot and no attempt is used twice. It grows by a number drawn at the start: two
   * machines with copies of one disk would else count on side by side, and take each other's answers for their own.
   */
  nextLife: (previous: number, drawn: number): number => previous + 1 + (drawn % 1_048_576),

  // Voter: protocol, steps 2, 6 and 7.

  /** Registers, hosts, seals: on the disk before any answer. */
  isDurable: (_record: DurableRecord): boolean => true,
  /** A fenced incarnation, or one older than known, is never granted again: RENEW is refused. */
  refusesRenewal: isFenced,
  /** The same incarnations need no further fence: FENCE is acknowledged. What is acknowledged is exactly what is refused. */
  isFenced,
  /** Same incarnation, other nonce: two machines with one identity. */
  isClone: (known: KnownHost, inc: number, nonce: string): boolean => inc === known.inc && nonce !== known.nonce,
  /** A newer incarnation only when the old one's lease is not live here. */
  mayAdvance: (lease: LeaseView): boolean => !lease.live && !lease.quarantined,
  /** A fence only when the lease is not live here, never in quarantine, never while held down or on hold. */
  mayFence: (lease: LeaseView): boolean => !lease.live && !lease.quarantined && !lease.heldDown && !lease.onHold,
  /** A fence found on the own disk says nothing in quarantine: it may be a copied one, and the host's old lease runs on. */
  fenceStands: (lease: LeaseView): boolean => !lease.quarantined,
  /** No promise and no accept below this number, whatever the register says. */
  ballotFloor,
  /** A promise for a ballot at least as high as any before. */
  mayPromise: (promised: Ballot, ballot: Ballot): boolean => compareBallots(ballot, promised) >= 0,
  /** An accept likewise. */
  mayAccept: (promised: Ballot, ballot: Ballot): boolean => compareBallots(ballot, promised) >= 0,
  /** A claim of a fenced incarnation is refused even if its ballot is good. */
  acceptsOwner: (known: KnownHost | undefined, value: ClaimValue): boolean =>
    value.owner === null || known === undefined || value.inc > known.fenced,
  /** A wiped disk is another voter and must not answer under the old identity. */
  answersFor: (disk: VoterId, config: Configuration): boolean => config.voters.some((v) => v.voter === disk),
  /** A sealed voter grants, promises, accepts and fences nothing. */
  answersWhenSealed: (): boolean => false,
  /** A voter deaf to most hosts for T_fence waits before it calls any host dead. */
  holdDownMs: (): number => 5_000,

  /** The copy for the new set comes from a majority of sealed voters, never from one. */
  copiesFrom: isQuorum,
  /** What changed since a baseline ends a snapshot, so only a sealed voter serves it. */
  endsSnapshot: (isSealed: boolean): boolean => isSealed,
  /** Registers are replaced, never modified: every one that is not the baseline's is sent after the seal. */
  changedSinceBaseline: (then: Register | undefined, now: Register): boolean => then !== now,
  /** Pages of two baselines do not add up to one. */
  isSameBaseline: (asked: string, kept: string): boolean => asked === kept,
  /** Copied registers take effect before the activation only on a voter that cannot answer for the old set. */
  mergesBeforeActivation: (disk: VoterId, { previous }: Configuration): boolean =>
    previous?.voters.every(({ voter }) => voter !== disk) === true,
  /** Leases of a longer profile may still run, so no configuration is accepted whose quarantine would end before this voter's. */
  coversQuarantine: (nextMs: number, remainingMs: number): boolean => nextMs >= remainingMs,
  /** Until the quarantine for a longer profile has run out, a restart begins it again. */
  hasServedQuarantine: (remainingMs: number): boolean => remainingMs === 0,
  /** A lease covers the dead-man's times of the profile that granted it. So they shrink with a new profile at once, and grow with its first lease. */
  deadManMs: (beforeMs: number, profileMs: number, isGranted: boolean): number =>
    isGranted ? profileMs : Math.min(beforeMs, profileMs),
  /** A configuration that was taken and grants this host a lease is complete: the host that was completing it stops. */
  needsCompleting: (taken: boolean, leased: boolean): boolean => !(taken && leased),
  /** At a `reset-quorum` every host is fenced, the survivors too: the lost majority may have chosen claims that the founder never heard of. */
  fencesAtReset: (_isDead: boolean): boolean => true,

  // Holder: protocol, steps 3 and 9.

  /** The lease counts from the moment before the request was sent. */
  leaseStart: <T>(sentAt: T, _ackedAt: T): T => sentAt,
  /** An answer that comes after the lease it grants has run out is worth nothing. */
  ackInTime: eitherPassedNot,
  /** A new incarnation only when every protected guest of the old one is confirmed off. */
  mayReincarnate: (notConfirmedOff: number): boolean => notConfirmedOff === 0,

  // Lease keeper: protocol, step 17.

  /** Only a grant that has not expired is extended: after that the voter may have fenced the host. */
  extendsGrant: (expires: Deadline, now: Now): boolean => !bothPassed(expires, now),

  // Claimant: protocol, step 7.

  /** Of two accepted values the one with the higher ballot counts. */
  isHigher: (a: Ballot, b: Ballot): boolean => compareBallots(a, b) > 0,
  /** Another owner, or this host in an earlier incarnation, is fenced at a majority before it is replaced. */
  needsFence: (value: ClaimValue, me: HostId, inc: number): boolean =>
    value.owner !== null && (value.owner !== me || value.inc !== inc),
  /** A host that speaks as a newer incarnation owns nothing of the older one: its guests need not be left to it. The fence is asked for all the same. */
  isOutlived: (value: ClaimValue, presentInc: number): boolean => value.owner !== null && presentInc > value.inc,
  /** A claim holds the guest's UUID and disks as well, whatever the guest is called. */
  takesMark: (_mark: string): boolean => true,
  /** What one run of a guest holds is free once the guest's register names another run, or none. */
  isMarkFree: (runId: string, guest: ClaimValue | undefined): boolean =>
    guest === undefined || guest.owner === null || runName(guest.runId) !== runId,
  /** A disk's old hosts are kept from it also where they had it for a guest of another name. */
  remembersFormerName: (fencesDisks: boolean): boolean => fencesDisks,
  /** A takeover keeps the hosts in mind that the owner before it had not fenced yet. */
  remembersUnfenced: (): boolean => true,
  /** Epochs grow with every change and never fall. */
  nextEpoch: (current: number): number => current + 1,

  // A guest starts from the state it last wrote: protocol, step 16.

  /** A claim keeps the state version that it finds in the register. */
  inheritedVersion: (found: StateVersion | undefined): StateVersion | undefined => found,
  /** A release writes the owner's newest version, which may not have reached the register yet. */
  releasedVersion: (own: StateVersion | undefined, found: StateVersion | undefined): StateVersion | undefined =>
    own ?? found,
  /** A start requires the record that the claim names. */
  requiredVersion: (claimed: StateVersion | undefined): StateVersion | undefined => claimed,
  /** A guest that was started on other data than its record describes stays paused until a majority has the new version. */
  awaitsRecord: (blocksResume: boolean): boolean => blocksResume,
  /** A host that cannot start a guest does not claim it, and so fences nobody for it. */
  claimsDespite: (obstacle: string | undefined): boolean => obstacle === undefined,
  /** No running guest is stopped for a host that cannot start it. */
  stopsDespite: (obstacle: string | undefined): boolean => obstacle === undefined,
  /** A drain does no worse to a guest than the operator allowed, whatever fails meanwhile. */
  drainLimit: (allowed: DrainLimit): DrainLimit => allowed,
  /** Having just started, a host takes no silence for absence: in gossip mode it listens for `freshMs` to members that it has not heard. */
  listensAtStartMs: (freshMs: number): number => freshMs,
  /** In gossip mode, no host claims a guest that an outage may merely have paused on its owner. */
  sparesPausedCopy: (mayBePaused: boolean): boolean => mayBePaused,

  replicas: replicaRules,

  // Guests on this host: protocol, steps 8, 10 and 12.

  /** With a `disk_fence` no guest is started while a host that had it may still reach its disks. */
  startsUnfenced: (unfenced: number): boolean => unfenced === 0,

  /** Start paused, look again, then resume. */
  mayResume: (view: ResumeView): boolean => view.leased && view.owned && view.deadManAlive,
  /** A running guest without a lease is suspended by the agent too, not by the dead-man alone. */
  mustSuspend: (leased: boolean): boolean => !leased,
  /** Release: durably forgotten before the voters are told. */
  forgetsBeforeTelling: (): boolean => true,
  /** A guest that policy no longer names goes on after a pause like any other, for policy may have dropped it by mistake. */
  resumesDropped: (): boolean => true,
  /** A running guest is given up when all hosts have had one policy without it for so long. @default 10 min: a policy that was changed by mistake is back by then */
  mayLeaveRunning: (agreedMs: number): boolean => agreedMs >= 600_000,
  /** A guest that this host's policy does not promise, and that another host owns, is stopped here: an operator started a second copy. */
  stopsStray: (ownedElsewhere: boolean): boolean => ownedElsewhere,
  /** Saved memory is used only under the claim under which it was saved: else another host may have written to the disks since. */
  restoresSaved: (underThisClaim: boolean): boolean => underThisClaim,
  /**
   * A pause is an operator's when neither agent nor dead-man ordered one since the guest was last seen running, nor so shortly before that theirs
   * could have landed late. In doubt it is Berth's own, and resumed: no guest stays off by a mistake.
   */
  isPausedByHand: (stoppedMs: number, runningMs: number): boolean => stoppedMs < runningMs - 5_000,
  /** A copy that is being claimed stops with the lease if it ran under Berth before, in gossip mode; production from before Berth does not. */
  protectsAdopted: (ours: boolean): boolean => ours,
  /** So does any copy once its claim is proposed: the claim may be chosen, and taken over, without this host ever learning of it. */
  protectsFromProposal: (): boolean => true,
  /** A copy found paused is kept for a first claim only: later ones may have been run past it elsewhere, disks and all. */
  keepsFoundCopy: (epoch: number): boolean => epoch <= 1,
  /** Release: told only when the process is confirmed gone. */
  confirmedGone: (state: "running" | "paused" | "off"): boolean => state === "off",

  // Moves: protocol, step 14.

  /** The owner's word is given for a move that the hypervisor calls complete: after any other end the guest may have run on here. */
  vouchesForCopy: (outcome: ActionOutcome): boolean => outcome === "done",
  /** A copy that has arrived is resumed only by a claim that follows directly on that word. */
  resumesArrived: (ticket: string, before: ClaimValue | undefined): boolean => runName(before?.runId ?? "") === ticket,
  /** Without the word it is dropped after a while. */
  dropsUnvouched: (): boolean => true,
  /** A move is called off while there is still time to pause the guest in order. */
  goesOnMoving: (spareLeaseMs: number): boolean => spareLeaseMs > 0,

  // Holds: protocol, step 15.

  /** A hold is a lease, and comes from a majority like any other: the word of it alone keeps no guest running. */
  isHoldGranted: isQuorum,
  /** D_A for that time, with its share of the clocks' drift. */
  longGrantMs: (profile: Profile, leaseMs: number): number =>
    grantMs({ ...profile, fenceMs: Math.max(leaseMs, profile.fenceMs) }),
  /** The host's lease is cut before the voters are asked to cut theirs. */
  cutsBeforeAsking: (): boolean => true,
  /** A request that comes late does not cut the lease that a later one got. */
  isLaterHold: (asked: Pick<Hold, "life" | "attempt">, before: Pick<Hold, "life" | "attempt">): boolean =>
    asked.life > before.life || (asked.life === before.life && asked.attempt >= before.attempt),
  /** New voters wait D_A and no longer, so the old ones are not sealed while a long lease runs. */
  maySeal: (longLeases: number): boolean => longLeases === 0,
  /** A held guest is claimed by the host that had it, or not at all. */
  mayClaimHeld: (hold: Pick<HoldOrder, "owner"> | undefined, host: HostId | null): boolean =>
    hold === undefined || host === null || host === hold.owner,
  /** Berth neither starts nor stops it. */
  leavesHeldAlone: (isHeld: boolean): boolean => isHeld,
  /** A stop overrides policy. */
  obeysStop: (): boolean => true,
  /** Every majority has a voter that knows of a confirmed stop, so a host that missed the stop cannot win the guest. */
  mayClaimStopped: (isStopped: boolean, host: HostId | null): boolean => !isStopped || host === null,
  /** Only a shutdown that Berth has not asked for is the guest's own wish to stay off. */
  isOwnShutdown: (cause: string | undefined, wasAsked: boolean): boolean => cause === "shutdown" && !wasAsked,
  /** Stops travel with holds, and from the old voters to the new ones with the registers. */
  learnsStopsFrom: (_kind: string): boolean => true,
  /** A stop or its end is reported as done only when a majority has it on disk. */
  isStopConfirmed: isQuorum,
  /** The guests of a held host wait for it also when it has begun anew. */
  awaitsHeldHost: (isHeld: boolean): boolean => isHeld,
  /** A drained host takes back a guest that it has just handed over, if no other host can run it. */
  takesBack: (isRecent: boolean): boolean => isRecent,
  /** A restarted agent keeps its long lease until a majority answers: the voters may be restarting too. */
  returnsGrace: (isAnswered: boolean): boolean => isAnswered,
  /** A voter whose restart costs the quorum has every host take a long lease first. */
  coversLostQuorum: (isVoter: boolean): boolean => isVoter,

  // Registers of former guests: protocol, step 18.

  /** Each step needs everyone who was asked: a silent member may have a copy, and a silent voter an old claim. */
  isUnanimous: (asked: readonly HostId[], answered: readonly HostId[]): boolean =>
    asked.every((host) => answered.includes(host)),
  /** The collector asks every member that this host knows of. */
  asksSameMembers: (asked: number, known: number): boolean => asked === known,
  /** The epoch and the state version matter for as long as a host tracks the guest, or has a domain, saved memory or a state record of it. */
  hasForgotten: (isTracked: boolean, hasRemains: boolean): boolean => !isTracked && !hasRemains,
  /** A claim that was never released grants nothing once its incarnation is fenced. */
  isClaimObsolete: (isFenced: boolean): boolean => isFenced,
  /** A UUID or disk is held through its guest's register. */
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

  /** Only while another host reaches the store, and has done so for the whole time: hosts recover from one outage minutes apart. */
  leavesLostStore: (overlapMs: number | undefined, afterMs: number): boolean =>
    overlapMs !== undefined && overlapMs >= afterMs,
  /** Writes in flight must end with the connections, or be refused by the storage's locks or a fence. `wait` would keep the guest off for a host that is alive. */
  outrunsLateWrites: (lateWrites: LateWrites, fence: PromisedGuest["diskFence"]): boolean =>
    lateWrites === "none" || (lateWrites !== "possible" && fence !== "confirmed"),
  /** The claim is released only when the dead-man has confirmed the freeze. */
  awaitsFreeze: (): boolean => true,
  /** The next owner fences this host where its kernel may still write. Elsewhere a power fence would end its other guests for nothing. */
  releasesUnfenced: (lateWrites: LateWrites): boolean => lateWrites !== "none",
  /** The agent may be releasing the claim on that confirmation, whatever the dead-man's file says by now. */
  staysSurrendered: (wasSurrendered: boolean): boolean => wasSurrendered,

  // Where guests go and when they start: docs/placement.md. No second copy comes of weakening these, and each has its story in the simulator.

  placement: placementRules,
  /** Whatever the plan says, a host looks in its own books: old news then costs time, never memory. */
  fitsOwnBooks: (leftKib: number, memoryKib: number): boolean => leftKib >= memoryKib,
  /** A host that is late with a renewal gets no guests. */
  shunsLateHost: (isLate: boolean): boolean => isLate,
  /** What no host has taken is planned again. */
  plansAgain: (): boolean => true,
  /** Claims that a host has just begun are not held against it when those guests are planned. */
  countsClaimsOnce: (): boolean => true,
  /** New guests wait for the hosts that their policy has yet to reach. */
  awaitsPolicy: (isSpreading: boolean): boolean => isSpreading,
  /** Until this time after its own boot a host leaves guests to an owner that it has not heard since. */
  powerUpMs: (settingMs: number): number => settingMs,
  /** A start waits for the guests that it depends on, two minutes at most. */
  startWaits: (waitedMs: number): boolean => waitedMs < 120_000,
  /** To run is not yet to be up, where the promise says what is. */
  isUp: (asPromised: boolean): boolean => asPromised,
  /** After the second short run in a row 10 s, doubled up to 5 min. After the first none: a guest may reboot by powering off. */
  crashPauseMs: (shortRuns: number): number => (shortRuns < 2 ? 0 : Math.min(300_000, 10_000 * 2 ** (shortRuns - 2))),
  /** The hypervisor lists a guest while it starts. If the start then fails, that was no run, and its end is no crash. */
  countsFailedStartAsRun: (): boolean => false,
  /** After the third another host gets it, once: what crashes on two hosts is the guest. */
  triesAnotherHost: (shortRuns: number, hasTried: boolean): boolean => shortRuns >= 3 && !hasTried,
  /** Guests move by themselves only in a fleet that is whole and still. */
  mayBalance: (isCalm: boolean): boolean => isCalm,

  // Dead-man: protocol, step 4.

  /** At boot, and with the file of another boot, the deadline counts as passed. */
  feedCounts: (feed: DeadManFeed | undefined, bootId: string): feed is DeadManFeed =>
    feed !== undefined && feed.bootId === bootId,
  /** Only a gone process, or a suspended one that no pending resume can wake, counts as stopped. */
  isStopped: (guest: Pick<FeedGuest, "resumeInFlight">, state: DeadManObservation["state"]): boolean =>
    state === "off" || (state === "paused" && !guest.resumeInFlight),
  /** "Paused" is told while requests are still under way: that none is left is proven by the suspend's return alone. */
  isDrained: (suspendReturned: boolean, _state: DeadManObservation["state"] | undefined): boolean => suspendReturned,
  /** A suspended copy gives up its disks' locks: the guest could else start nowhere while its old host is cut off. */
  letsGoOfDisks: (): boolean => true,
  /** Requests that hang are destroyed with their connection: the kernel would else send them later, over newer data. */
  seversConnections: (): boolean => true,
  /** Where this kernel is the storage's client, what was under way outlives the process: then only a reset ends it. */
  endsWithProcess: (kernelStorage: boolean, drained: boolean): boolean => drained || !kernelStorage,
  /** At +K1 whatever is not confirmed stopped is frozen or killed. */
  killsUnconfirmed: (): boolean => true,
  /** A guest that could continue here keeps its memory. */
  freezes: (owned: boolean): boolean => owned,
  /** A signal that was sent proves nothing: only the kernel's view of the process counts. */
  frozenState: (seen: FrozenState): FrozenState => seen,
  /** A frozen process repeats its pending writes when it continues, paused or not: so a thaw needs what a resume needs. */
  mayThaw: (leased: boolean, owned: boolean): boolean => leased && owned,
  /** An NFSv4 client refuses writes under a lost lock only while the process that held the lock exists. */
  mayKillFrozen: (storage: Extract<FrozenState, { kind: "frozen" }>["storage"]): boolean => storage === "responds",
  /** A frozen process cannot release its locks, and storage that responds honors them for ever. */
  blocksSuccessor: (holdsLocks: boolean): boolean => holdsLocks,
  /** At +K a host with anything still alive must reset. */
  feedsWatchdog: (unstopped: number, pastStop: boolean): boolean => !(pastStop && unstopped > 0),
});

function isFenced(known: KnownHost, inc: number): boolean {
  return inc <= known.fenced || inc < known.inc;
}

function eitherPassedNot(deadline: Parameters<typeof eitherPassed>[0], now: Parameters<typeof eitherPassed>[1]) {
  return !eitherPassed(deadline, now);
}

/** The shape of the rules; a mutant is `{ ...productionRules, oneRule: weaker }`. */
export type Rules = typeof productionRules;
