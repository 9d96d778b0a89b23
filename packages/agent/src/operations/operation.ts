import type { GuestId, HostId, OperatorCommand } from "@berth/claims";
import type { RebootCommand } from "@berth/p2p/agent-notice";
import * as z from "zod";
import type { MoveRequests } from "../migration/source/move-requests.ts";
import type { AgentSnapshot } from "../status/agent-snapshot.ts";

export const name = z.string().min(1).max(256);
export const text = z.string().trim().min(1).max(256);
export const voters = z
  .array(z.strictObject({ voter: name, host: name }))
  .min(1)
  .max(7);

export interface Context {
  readonly snapshot: AgentSnapshot;
  /** The host that would execute the command. */
  readonly host: HostId;
  /** Also refuse what is safe but pointless or disruptive. The CLI always asks for this. */
  readonly strict: boolean;
  /** Another host sent the command. */
  readonly remote: boolean;
}

/** What a valid command would do. */
export interface Effect {
  /** For the ownership protocol, in this sequence. A hold against any of them refuses the command. */
  readonly steps: readonly OperatorCommand[];
  /** There is nothing to do, so nothing is audited or executed. */
  readonly unchanged?: boolean;
  /** Guests that may start elsewhere as a result. */
  readonly guests?: readonly GuestId[];
  /** `accept-data`: the next start of this guest here is exempt from the check against its state record. */
  readonly acceptsData?: { readonly guest: GuestId; readonly overlay: boolean };
  /** `reboot`: for the hypervisor of the host that executes it. */
  readonly reboots?: RebootCommand;
  /** `confirm-dead`: the host is back, and only its previous boot is fenced. */
  readonly previous_boot?: boolean;
  /** `hold`: the hosts that must acknowledge it, those that cannot, and whether this host reaches a quorum. `change-profile`: `left_out` are unreachable. */
  readonly hosts?: readonly HostId[];
  readonly left_out?: readonly HostId[];
  readonly quorum?: boolean;
}

/** One operator command: a file in `commands/` and a row in `command-table.ts`. */
export interface Operation<Schema extends z.ZodObject = z.ZodObject> {
  readonly schema: Schema;
  /** `remote`: other hosts may send it. `dry-run`: a check on behalf of a CLI command, with nothing to execute. @default local */
  readonly access?: "remote" | "dry-run";
  /** For the audit trail. */
  describe(command: z.infer<Schema>): string;
  /** Added to the audit entry's reason. */
  detail?(command: z.infer<Schema>): string | undefined;
  /** The host that a strict request goes to if it names none. @default this host */
  target?(command: z.infer<Schema>, snapshot: AgentSnapshot): HostId;
  /** Pure. @throws AgentError */
  validate(command: z.infer<Schema>, context: Context): Effect;
  /** For a command that the migration service executes, and that travels between hosts as this call. */
  readonly migration?: {
    readonly call: "start" | "cancel";
    execute(command: z.infer<Schema>, requests: Pick<MoveRequests, "start" | "cancel">): void;
  };
}

/** Infers the command's type from its schema. */
export function operation<Schema extends z.ZodObject>(definition: Operation<Schema>): Operation<Schema> {
  return definition;
}
