import type { Membership } from "../base/membership.ts";
import type { Outbox } from "../base/outbox.ts";
import type { Random } from "../base/random.ts";
import type { HostId } from "../base/types.ts";
import type { HoldOrders } from "../hold/hold-orders.ts";
import type { Holder } from "../holder/holder.ts";
import type { Rules } from "../rules/rules.ts";
import type { Voter } from "../voter/voter.ts";

export interface ChangeContext {
  readonly rules: Rules;
  readonly outbox: Outbox;
  readonly membership: Membership;
  readonly holder: Holder;
  readonly holds: HoldOrders;
  readonly voter: Voter | undefined;
  readonly random: Random;
  readonly self: HostId;
  readonly hypervisor: boolean;
  /** Every host that is listed as a member or has sent an advert. */
  readonly members: () => readonly HostId[];
}
