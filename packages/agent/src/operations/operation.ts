import type { GuestId, HostId, OperatorCommand, RuleBrokenByMove } from "@berth/claims";
import type { RebootCommand } from "@berth/p2p/agent-notice";
import * as z from "zod";
import { type MovePlan, operatorCalls } from "../migration/calls.ts";
import type { MoveRequests } from "../migration/source/move-requests.ts";
import type { AgentSnapshot } from "../status/agent-snapshot.ts";

export const name = z.string().min(1).max(256);
export const text = z.string().trim().min(1).max(256);
export const voters = z
  .array(z.strictObject({ voter: name, host: name }))
  .min(1)
  .max(7);

export const migrationOptions = {
  tuning: operatorCalls.start[0].shape.tuning,
  /** The `moves` of a dry run, which are then executed as they were shown. */
  confirmed: z.array(operatorCalls.plan[1]).readonly().optional(),
};

export interface Context {
  readonly snapshot: AgentSnapshot;
  readonly host: HostId;
  /** Also refuses what is pointless or disruptive. The CLI always sets this; see also `isAlwaysStrict`. */
  readonly strict: boolean;
  readonly remote: boolean;
}

/** What a valid command would do. Sent as part of a `Plan`, so its field names are fixed. */
export interface Effect {
  /** Commands for the ownership protocol, in order. A hold against any of them refuses the whole command. */
  readonly steps: readonly OperatorCommand[];
  /** Set if nothing is known to need a change. Unless it has steps, the command is neither audited nor executed. */
  readonly unchanged?: boolean;
  /** Guests that may start elsewhere as a result. */
  readonly guests?: readonly GuestId[];
  /** `balance`, and `drain` with `migrate`: how each guest moves. */
  readonly moves?: readonly MovePlan[];
  /** `balance`: the guests that should move but cannot, and why each source host gives up guests. */
  readonly staying?: readonly MovePlan[];
  readonly reasons?: readonly string[];
  /** For a command that chooses a guest's host. Absent if the responding host's policy does not have the guest. */
  readonly broken_rules?: readonly RuleBrokenByMove[];
  /** `accept-data`: the next start of this guest here is exempt from the check against its state record. */
  readonly acceptsData?: { readonly guest: GuestId; readonly overlay: boolean };
  /** `reboot`: the request for the hypervisor of the executing host. */
  readonly reboots?: RebootCommand;
  /** `confirm-dead`: the host is back, and only its previous boot is fenced. */
  readonly previous_boot?: boolean;
  /**
   * `hold`: `hosts` must acknowledge the hold, `left_out` cannot, and `quorum` is whether this host reaches a quorum.
   * `change-profile` and `shutdown`: `left_out` lists the unreachable hosts.
   */
  readonly hosts?: readonly HostId[];
  readonly left_out?: readonly HostId[];
  readonly quorum?: boolean;
  /** `drain`: why taking the host down would cost the quorum. */
  readonly quorum_loss?: string;
  /** `shutdown`: the guests that would stop. A guest stops after those with a lower `step` that depend on it. */
  readonly stopping?: readonly { readonly guest: GuestId; readonly host: HostId; readonly step: number }[];
}

/** The fields that only some commands return. */
type EffectField = Exclude<keyof Effect, "steps">;
type EffectWith<Field extends EffectField> = Effect & { readonly [Other in Exclude<EffectField, Field>]?: never };

/** The definition of an operator command. Each has a file in `commands/` and a row in `command-table.ts`. */
export interface Operation<Schema extends z.ZodObject = z.ZodObject, Field extends EffectField = EffectField> {
  readonly schema: Schema;
  /** The fields of `Effect` that the response may have, beside `steps`. `validate` can return no others. */
  readonly response?: readonly Field[];
  /** `remote`: other hosts may send the command. `dry-run`: it is only a check for the CLI. @default local only */
  readonly access?: "remote" | "dry-run";
  /** Set if a strict check protects a guarantee, so that no client of the API may skip it. */
  readonly isAlwaysStrict?: true;
  describe(command: z.infer<Schema>): string;
  /** Added to the audit entry's reason. */
  detail?(command: z.infer<Schema>): string | undefined;
  /** Returns the host that executes a strict request which names none. @default this host */
  target?(command: z.infer<Schema>, snapshot: AgentSnapshot): HostId;
  /** Must be pure. @throws AgentError */
  validate(command: z.infer<Schema>, context: Context): NoInfer<EffectWith<Field>>;
  /** Set if the migration service executes the command. `call` is the call that carries it between hosts. */
  readonly migration?: {
    readonly call: "startMoves" | "cancelMove";
    execute(command: z.infer<Schema>, requests: Pick<MoveRequests, "start" | "cancel">): void;
  };
}

export function operation<Schema extends z.ZodObject, Field extends EffectField = never>(
  definition: Operation<Schema, Field>,
): Operation<Schema, Field> {
  return definition;
}
