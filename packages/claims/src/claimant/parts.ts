import type { Holder } from "../holder/holder.ts";
import type { Membership } from "../membership.ts";
import type { Outbox } from "../outbox.ts";
import type { StartupBarrier } from "../placement/startup-barrier.ts";
import type { Random } from "../random.ts";
import type { Rules } from "../rules.ts";
import type { GuestId, HostId } from "../types.ts";
import type { Intent } from "./proposal.ts";
import type { ResourceId } from "./resource-claims.ts";

/** What the files of this folder share. */
export interface ClaimantDependencies {
  readonly rules: Rules;
  readonly outbox: Outbox;
  readonly membership: Membership;
  readonly holder: Holder;
  readonly random: Random;
  readonly gathering: StartupBarrier;
  readonly self: HostId;
  /** What a claim of the guest, or the repetition of one, takes beside the guest's own register. */
  readonly marksOf: (guest: GuestId, intent: Intent["kind"]) => readonly ResourceId[];
  /** Whether the owner before is to be kept from the guest's disks before this host starts it. */
  readonly fencesDisks: (guest: GuestId) => boolean;
}
