import type { Membership } from "../base/membership.ts";
import type { Outbox } from "../base/outbox.ts";
import type { Rules } from "../rules/rules.ts";
import type { VoterState } from "./state.ts";

export interface VoterDependencies {
  readonly state: VoterState;
  readonly rules: Rules;
  readonly outbox: Outbox;
  readonly membership: Membership;
}
