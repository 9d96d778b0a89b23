/** What the files of this folder share: the small machines next door, and this host's own circumstances. */

import type { Claimant } from "../claimant/claimant.ts";
import type { StartObstacle } from "../events.ts";
import type { Gossip } from "../gossip/gossip.ts";
import type { HoldOrders } from "../hold/hold-orders.ts";
import type { Holder } from "../holder/holder.ts";
import type { Membership } from "../membership.ts";
import { guestsPerMessage } from "../messages.ts";
import type { DrainTerms } from "../move/move-state.ts";
import type { Outbox } from "../outbox.ts";
import type { StartupBarrier } from "../placement/startup-barrier.ts";
import type { DeadManTimes } from "../ready.ts";
import type { Rules } from "../rules.ts";
import type { Now } from "../time.ts";
import type { GuestId, HostId } from "../types.ts";
import type { ClaimPace } from "./claim-pace.ts";
import { type BatchKind, type GuestState, newGuestState } from "./state.ts";
import type { StoreKnowledge } from "./store-loss.ts";
import type { PlansWanted } from "./vacancy.ts";

/** The surroundings of a look at a guest. */
export interface ControllerContext {
  readonly self: HostId;
  readonly rules: Rules;
  readonly outbox: Outbox;
  readonly membership: Membership;
  readonly holder: Holder;
  readonly holds: HoldOrders;
  readonly claimant: Claimant;
  readonly gossip: Gossip;
  readonly gathering: StartupBarrier;
  readonly all: Map<GuestId, GuestState>;
  readonly here: LocalState;
  /** Something about it changed: looks at it with this step. */
  touch(g: GuestState): void;
  /** Looks at the guest again at this moment (boot-time) at the latest. */
  wakeGuest(g: GuestState, atMs: number): void;
  /** Looks at the guest again once there is {@link freeSlots}. */
  awaitRoom(g: GuestState, portion: BatchKind): void;
  /** Should it be promised again, it counts as new to Berth. */
  forgetName(g: GuestState): void;
  /** The dead-man's list must be written again with this batch. */
  feedChanged(): void;
  /** This host's advert or the guest's must be looked at again. */
  advertChanged(g: GuestState): void;
}

/** The guest as this host knows it; one that it has not heard of yet is unknown, and kept from now on. */
export function stateOf({ all }: Pick<ControllerContext, "all">, guest: GuestId): GuestState {
  const found = all.get(guest);
  if (found !== undefined) return found;
  const made = newGuestState(guest);
  all.set(guest, made);
  return made;
}

/** What changes on this host as a whole. */
export interface LocalState {
  /** What the dead-man's file last said. */
  deadManTimes: DeadManTimes;
  readonly hypervisor: boolean;
  hypervisorUp: boolean;
  weight: number;
  memoryFreeKib: number;
  /** What guests here may be promised together. */
  memoryForGuestsKib: number;
  draining: boolean;
  drainTerms: DrainTerms;
  /** While this host is cordoned: the guests that it has owned, and that no other host has taken since. */
  cordon: ReadonlySet<GuestId> | undefined;
  /** Until when (boot-time) the drain would take back each guest that it has handed over. */
  handedOver: ReadonlyMap<GuestId, number>;
  readonly bootId: string;
  /** For a drain that has not begun yet. */
  offeredTerms: { readonly terms: DrainTerms; readonly untilMs: number } | undefined;
  /** The host goes down in a hold: its guests are shut down, and stay its own. */
  switchingOff: boolean;
  /** Boot-time moment of the dead-man's last heartbeat; minus infinity before the first. */
  deadManSeenMs: number;
  /** When it last had to stop guests (boot-time); undefined while it does not tell. */
  deadManStoppedMs: number | undefined;
  /** The guests that it has frozen, by its last heartbeat. */
  frozen: ReadonlySet<GuestId>;
  /** Those that it will never thaw (`lost-store.ts`). */
  surrendered: ReadonlySet<GuestId>;
  readonly stores: StoreKnowledge;
  /** At least one whole list of domains was seen in this life. */
  observedOnce: boolean;
  /** An old incarnation is being taken down: nothing may be claimed in its name. */
  clearing: boolean;
  /** Since when every member has said that it has this host's own policy in force (boot-time); undefined while one has not. */
  samePolicySinceMs: number | undefined;
  /** By host and guest: why that host cannot start it (`readiness.ts`). */
  readonly obstacles: Map<HostId, ReadonlyMap<GuestId, StartObstacle>>;
  /** Hosts that an operator called off, with their newest incarnation then. */
  readonly confirmedOff: Map<HostId, number>;
  /** Hosts to which a guest is moving. */
  readonly moving: Set<HostId>;
  /** Policy was given at least once in this life. */
  policySeen: boolean;
  /** Boot-time moment at which this life began. */
  startedMs: number;
  /** Guests owned, being claimed or being adopted. */
  load: number;
  /** Memory of guests that are claimed or being claimed here and do not run yet: it counts as taken already. */
  memoryPendingKib: number;
  /** Memory of all guests that count as {@link load}: what they do not use yet they may ask for at any moment. */
  memoryPromisedKib: number;
  /** Guests for which the voters are being asked, and those that the hypervisor is starting. */
  claiming: number;
  starting: number;
  readonly claimPace: ClaimPace;
  /** Placement keys that hold here, in order; and those that guests prefer. */
  matches: readonly string[];
  prefers: readonly string[];
  /** Stands for the guests that policy wants somewhere; empty before there is one. */
  policy: string;
  /** How many of them came with its last change, and when this host or another was last heard to get it (boot-time). */
  newlyWanted: number;
  policyHeardMs: number;
  readonly plans: PlansWanted;
  readonly retentionMs: number;
  /** `balance: auto`, and when that is next looked at (boot-time). */
  balances: boolean;
  balanceMs: number;
}

/** So many guests are being started at a time. @default 96, what one ballot carries: no step takes long, and no start waits beyond its limit */
const startingMax = guestsPerMessage;

/** For how many more guests it may be begun now. */
export function freeSlots(here: LocalState, portion: BatchKind): number {
  return portion === "claiming" ? here.claimPace.room : Math.max(0, startingMax - here.starting);
}

/** Memory that is free now and not about to be taken. */
export function memoryUnusedKib(here: LocalState): number {
  return Math.max(0, here.memoryFreeKib - here.memoryPendingKib);
}

/** Memory for further guests: what is neither used nor promised. */
export function memoryLeftKib(here: LocalState): number {
  return Math.max(0, Math.min(memoryUnusedKib(here), here.memoryForGuestsKib - here.memoryPromisedKib));
}

/** Without a heartbeat of the dead-man for this long nothing is started or resumed: 20 polls. */
const deadManSilenceMs = 2_000;

/** Whether the dead-man's heartbeat was seen recently enough to start or resume anything. */
export function deadManAlive(here: LocalState, now: Now): boolean {
  return now.bootMs - here.deadManSeenMs <= deadManSilenceMs;
}
