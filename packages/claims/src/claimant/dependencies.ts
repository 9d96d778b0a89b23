import type { Guard } from "../base/guard.ts";
import type { Membership } from "../base/membership.ts";
import type { Outbox } from "../base/outbox.ts";
import type { Random } from "../base/random.ts";
import type { StateVersion } from "../base/state-version.ts";
import type { Now } from "../base/time.ts";
import type { GuestId, HostId } from "../base/types.ts";
import type { RegisterValue } from "../formats/registers.ts";
import type { Unfenced } from "../formats/run-id.ts";
import type { StartupBarrier } from "../gossip/startup-barrier.ts";
import type { StopOrders } from "../hold/stop-orders.ts";
import type { Holder } from "../holder/holder.ts";
import type { Rules } from "../rules/rules.ts";
import type { Pins } from "./pins.ts";
import type { Intent } from "./proposal.ts";
import type { ResourceId } from "./resource-claims.ts";

/** What a host knows of a guest's claims from other sources than its register. */
export interface EarlierClaims {
  /** The highest epoch that they may have had; 0 without any sign of a claim. */
  readonly epoch: number;
  /** The lowest possible version of a record of the latest run that its owner has reported. */
  readonly lastRun?: StateVersion | undefined;
}

export interface ClaimantDependencies {
  readonly rules: Rules;
  readonly outbox: Outbox;
  readonly membership: Membership;
  readonly holder: Holder;
  readonly random: Random;
  readonly startupBarrier: StartupBarrier;
  readonly stops: StopOrders;
  readonly self: HostId;
  readonly pins: Pins;
  /** Reports the pinned claim of a guest that holds a wanted resource. */
  readonly onPinnedHolder: (guest: GuestId, value: RegisterValue, now: Now) => void;
  /** Reports the hosts that may still reach a disk which the refresh of an owned guest is about to take. */
  readonly onInheritedOwners: (guest: GuestId, hosts: readonly Unfenced[]) => void;
  /** Returns the resource claims that a claim or refresh takes in addition to the guest's own register. */
  readonly resourcesOf: (guest: GuestId, intent: Intent) => readonly ResourceId[];
  /** Whether this host may lack that version of the state record of a guest that has claimed a shared pool. */
  readonly lacksPoolRecord: (guest: GuestId, version: StateVersion | undefined) => boolean;
  readonly earlierClaims: (guest: GuestId) => EarlierClaims;
  /** The incarnation in the host's advert; 0 without one. */
  readonly advertisedInc: (host: HostId) => number;
  /** Whether former owners must be cut off from the guest's disks before this host starts it. */
  readonly fencesDisks: (guest: GuestId) => boolean;
  /** What this host's claim of the guest is to state. */
  readonly guardOf: (guest: GuestId) => Guard | undefined;
  /** How long `guest` must still wait for the reset of the owner of `claim`, once that is fenced; may be infinite. */
  readonly handoverWaitMs: (guest: GuestId, claim: RegisterValue, now: Now) => number;
}
