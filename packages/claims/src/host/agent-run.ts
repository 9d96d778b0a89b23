import type { Membership } from "../base/membership.ts";
import type { DeadManFeed } from "../base/ready.ts";
import type { Claimant } from "../claimant/claimant.ts";
import type { Pins } from "../claimant/pins.ts";
import type { Collection } from "../collection/collection.ts";
import type { Gossip } from "../gossip/gossip.ts";
import type { StartupBarrier } from "../gossip/startup-barrier.ts";
import type { LocalState } from "../guests/context.ts";
import type { GuestController } from "../guests/guest-controller.ts";
import type { SlotRequests } from "../guests/orders/slot-requests.ts";
import type { StopCommands } from "../guests/orders/stop-commands.ts";
import type { HoldOrders } from "../hold/hold-orders.ts";
import type { LeaseReturn } from "../hold/lease-return.ts";
import type { LongLease } from "../hold/long-lease.ts";
import type { RestartGrace } from "../hold/restart-grace.ts";
import type { Holder } from "../holder/holder.ts";
import type { ExtendedLeases } from "../lease-extender/extended-leases.ts";
import type { HostShutdown } from "../shutdown/host-shutdown.ts";
import type { Voter } from "../voter/voter.ts";
import type { VoterSetChange } from "../voter-set/voter-set-change.ts";
import type { FormerHosts } from "./former-hosts.ts";
import type { StandbyQueries } from "./standby-queries.ts";

export interface AgentRun {
  readonly bootId: string;
  readonly nonce: string;
  /** The dead-man's file as it was when this agent run started. */
  readonly earlierFeed: DeadManFeed | undefined;
  /** The identity belongs to an earlier boot and must be replaced before the lease is renewed. */
  rebootPending: boolean;
  readonly membership: Membership;
  readonly holder: Holder;
  readonly extendedLeases: ExtendedLeases;
  readonly standbyQueries: StandbyQueries;
  readonly holds: HoldOrders;
  readonly stopCommands: StopCommands;
  readonly longLease: LongLease;
  readonly leaseReturn: LeaseReturn;
  readonly grace: RestartGrace;
  readonly shutdown: HostShutdown;
  readonly slotRequests: SlotRequests;
  readonly pins: Pins;
  readonly claimant: Claimant;
  readonly gossip: Gossip;
  readonly formerHosts: FormerHosts;
  readonly startupBarrier: StartupBarrier;
  readonly guests: GuestController;
  readonly voter: Voter | undefined;
  readonly collection: Collection;
  readonly change: VoterSetChange;
  readonly here: LocalState;
}
