import type { Membership } from "../membership.ts";
import type { Outbox } from "../outbox.ts";
import type { Rules } from "../rules.ts";
import type { VoterState } from "./state.ts";

export interface VoterDependencies {
  readonly state: VoterState;
  readonly rules: Rules;
  readonly outbox: Outbox;
  readonly membership: Membership;
}
