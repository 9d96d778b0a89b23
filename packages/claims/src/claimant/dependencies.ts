import type { StopOrders } from "../hold/stop-orders.ts";
import type { Holder } from "../holder/holder.ts";
import type { Membership } from "../membership.ts";
import type { Outbox } from "../outbox.ts";
import type { StartupBarrier } from "../placement/startup-barrier.ts";
import type { Random } from "../random.ts";
import type { Rules } from "../rules.ts";
import type { GuestId, HostId } from "../types.ts";
import type { Intent } from "./proposal.ts";
import type { ResourceId } from "./resource-claims.ts";

export interface ClaimantDependencies {
  readonly rules: Rules;
  readonly outbox: Outbox;
  readonly membership: Membership;
  readonly holder: Holder;
  readonly random: Random;
  readonly startupBarrier: StartupBarrier;
  readonly stops: StopOrders;
  readonly self: HostId;
  /** Returns the resource claims that a claim or refresh takes in addition to the guest's own register. */
  readonly resourcesOf: (guest: GuestId, intent: Intent["kind"]) => readonly ResourceId[];
  /** The incarnation in the host's advert; 0 without one. */
  readonly advertisedInc: (host: HostId) => number;
  /** Whether former owners must be cut off from the guest's disks before this host starts it. */
  readonly fencesDisks: (guest: GuestId) => boolean;
}
