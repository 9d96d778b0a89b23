import type { Drawback, StartObstacle } from "../base/events.ts";
import type { Guard } from "../base/guard.ts";
import type { Membership } from "../base/membership.ts";
import type { DrainTerms } from "../base/move-state.ts";
import type { Outbox } from "../base/outbox.ts";
import type { DeadManTimes } from "../base/ready.ts";
import type { ShutdownState } from "../base/shutdown-state.ts";
import type { StateVersion } from "../base/state-version.ts";
import type { Now } from "../base/time.ts";
import type { GuestId, HostId } from "../base/types.ts";
import type { Claimant } from "../claimant/claimant.ts";
import type { Pins } from "../claimant/pins.ts";
import { guestsPerMessage } from "../formats/messages.ts";
import type { Gossip } from "../gossip/gossip.ts";
import type { StartupBarrier } from "../gossip/startup-barrier.ts";
import type { HoldOrders } from "../hold/hold-orders.ts";
import type { Holder } from "../holder/holder.ts";
import type { Rules } from "../rules/rules.ts";
import type { ClaimPace } from "./claiming/claim-pace.ts";
import type { DomainReports } from "./claiming/domain-reports.ts";
import type { BatchKind } from "./state/counters.ts";
import type { StoreKnowledge } from "./state/store-loss.ts";
import type { PlanRequests } from "./state/vacancy.ts";
import { type GuestState, newGuestState } from "./state.ts";

export interface ControllerContext {
  readonly self: HostId;
  readonly rules: Rules;
  readonly outbox: Outbox;
  readonly membership: Membership;
  readonly holder: Holder;
  readonly holds: HoldOrders;
  readonly claimant: Claimant;
  readonly gossip: Gossip;
  readonly pins: Pins;
  readonly reports: DomainReports;
  readonly startupBarrier: StartupBarrier;
  readonly all: Map<GuestId, GuestState>;
  readonly here: LocalState;
  /** Whether a voter has just extended the host's lease, which shows that it is alive without a connection. */
  keepsLease(host: HostId, now: Now): boolean;
  /** Whether the host keeps its lease without an agent. It then takes no guest, whatever it last advertised. */
  isOnStandby(host: HostId, now: Now): boolean;
  /** Evaluates the guest again in this step. */
  touch(g: GuestState): void;
  /** Evaluates the guest again at `atMs` (boot time) at the latest. */
  wakeGuest(g: GuestState, atMs: number): void;
  /** Evaluates the guest again once {@link freeSlots} is positive. */
  awaitSlot(g: GuestState, kind: BatchKind): void;
  /** Notes that the current evaluation does not depend on the dead-man's heartbeat. */
  ignoreDeadMan(g: GuestState): void;
  /** Forgets that the guest was ever promised, so that it counts as new to Berth if it is promised again. */
  forgetName(guest: GuestId): void;
  /** Whether the name was a deleted guest's, and no claim is known since. */
  isNameReused(guest: GuestId): boolean;
  feedChanged(): void;
  advertChanged(g: GuestState): void;
}

export function stateOf({ all }: Pick<ControllerContext, "all">, guest: GuestId): GuestState {
  const found = all.get(guest);
  if (found !== undefined) return found;
  const created = newGuestState(guest);
  all.set(guest, created);
  return created;
}

/** The mutable state of this host as a whole. Kept in memory only. */
export interface LocalState {
  /** The times last written to the dead-man's file. */
  deadManTimes: DeadManTimes;
  /** When (boot time) the present or the last lease of this boot ends. */
  leaseEndMs: number;
  /** What guards this host, and whether the device is armed, according to the dead-man's last heartbeat. */
  guard: Guard | undefined;
  isArmed: boolean;
  readonly hypervisor: boolean;
  hypervisorUp: boolean;
  weight: number;
  memoryFreeKib: number;
  memoryForGuestsKib: number;
  draining: boolean;
  drainTerms: DrainTerms;
  /** While this host is cordoned: the guests that it has owned, and that no other host has taken since. */
  cordon: ReadonlySet<GuestId> | undefined;
  /** The guests whose claims have ended here, each with the epoch of that claim (`last-runs.ts`). */
  lastRuns: ReadonlyMap<GuestId, number>;
  /** For each guest that the drain has handed over: until when (boot time) this host would take it back. */
  handedOver: ReadonlyMap<GuestId, number>;
  readonly bootId: string;
  /** The terms of a drain that has not begun yet. */
  offeredTerms: { readonly terms: DrainTerms; readonly untilMs: number } | undefined;
  /** The host is powering off, which cannot be canceled. */
  switchingOff: boolean;
  /** Present while the host is powering off, or the fleet is shut down. */
  shutdown: ShutdownState | undefined;
  /** A maintenance run on this host waits for the fleet's slot. */
  awaitsSlot: boolean;
  /** Time (boot time) of the dead-man's last heartbeat; minus infinity before the first. */
  deadManSeenMs: number;
  /** When the dead-man last had to stop guests (boot time); undefined if it does not report that. */
  deadManStoppedMs: number | undefined;
  /** The guests that the dead-man has frozen, according to its last heartbeat. */
  frozen: ReadonlySet<GuestId>;
  /** The frozen guests that the dead-man will never thaw (`lost-store.ts`). */
  surrendered: ReadonlySet<GuestId>;
  /** The guests that the dead-man keeps paused until their change of disks is recorded. */
  unrecorded: readonly GuestId[];
  /** Whether the dead-man holds writes back (protocol, step 28), according to its last heartbeat. */
  holdsWrites: boolean;
  readonly stores: StoreKnowledge;
  /** A complete list of domains has been observed in this agent run. */
  observedOnce: boolean;
  /** The guests of an old incarnation are being stopped, and nothing may be claimed under it. */
  clearing: boolean;
  /** Since when (boot time) every member has reported the same policy as this host; undefined while any has not. */
  samePolicySinceMs: number | undefined;
  /** Why a host cannot start a guest, by host and guest (`readiness.ts`). */
  readonly obstacles: Map<HostId, ReadonlyMap<GuestId, StartObstacle>>;
  /** The hosts that have reported their obstacles in this agent run, even if they have none. */
  readonly readinessFrom: Set<HostId>;
  drawbacks: Map<GuestId, readonly Drawback[]>;
  /** The guests whose state records name a disk that is neither shared nor replicated. */
  readonly localGuests: Set<GuestId>;
  /** The guests for which this host advertises a pin of its own, and whether any promise asks for one. */
  readonly pinned: Set<GuestId>;
  wantsPins: boolean;
  /** The state records that this host would start guests from, where a start depends on one. */
  readonly heldRecords: Map<GuestId, StateVersion>;
  /** The last host of each guest that has been kept off since, as `versionHost` writes its name. */
  readonly homes: Map<GuestId, HostId>;
  /** The hosts that an operator confirmed dead, each with its newest incarnation at that time. */
  readonly confirmedOff: Map<HostId, number>;
  /** For each guest whose first claim is withheld: a host that may be running it (`first-claim.ts`). */
  readonly awaitedHosts: Map<GuestId, HostId>;
  /** The destinations of this host's migrations in progress. */
  readonly moving: Set<HostId>;
  policySeen: boolean;
  /** No earlier agent run on this store was promised a guest or has owned one. */
  readonly hasNoHistory: boolean;
  /** When this agent run began (boot time). */
  startedMs: number;
  /** The number of guests that are owned, being claimed or being adopted. */
  load: number;
  /** Memory of the guests that are owned or being claimed but do not run yet. It already counts as used. */
  memoryPendingKib: number;
  /** Memory of all guests that count as {@link load}. They may start using all of it at any time. */
  memoryPromisedKib: number;
  /** The number of guests that are being claimed, and of guests that the hypervisor is starting. */
  claiming: number;
  starting: number;
  readonly claimPace: ClaimPace;
  /** The placement keys that this host matches, sorted, and the preferred keys that it matches. */
  matches: readonly string[];
  prefers: readonly string[];
  /** A fingerprint of the guests that policy wants running or suspended; empty until there is a policy. */
  policy: string;
  /**
   * The number of guests that the last policy change added, and when (boot time) any host was last known to receive
   * that policy.
   */
  newlyWanted: number;
  policyReceivedMs: number;
  readonly plans: PlanRequests;
  readonly retentionMs: number;
  /** Whether `balance: auto` is set, and when (boot time) it is next checked. */
  balances: boolean;
  balanceMs: number;
}

/** @default 96, one ballot's worth: steps stay short, and no queued start reaches its timeout */
const startingMax = guestsPerMessage;

export function freeSlots(here: LocalState, kind: BatchKind): number {
  return kind === "claiming" ? here.claimPace.freeSlots : Math.max(0, startingMax - here.starting);
}

/** Memory that is free and not reserved for a pending start. */
export function memoryUnusedKib(here: LocalState): number {
  return Math.max(0, here.memoryFreeKib - here.memoryPendingKib);
}

/** Memory for further guests: what is neither used nor promised. */
export function memoryLeftKib(here: LocalState): number {
  return Math.max(0, Math.min(memoryUnusedKib(here), here.memoryForGuestsKib - here.memoryPromisedKib));
}

/** Nothing is started or resumed if the dead-man's last heartbeat is older than this: 20 polls. */
const deadManSilenceMs = 2_000;

export function deadManAlive(here: LocalState, now: Now): boolean {
  return now.bootMs - here.deadManSeenMs <= deadManSilenceMs;
}
