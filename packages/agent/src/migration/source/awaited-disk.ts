import type { GuestId } from "@berth/claims";
import { withheldChange } from "@berth/planner";
import { AgentError } from "@berth/runtime/agent-error";
import { AppliedDefinitions } from "../../guests/definitions/applied-definitions.ts";
import type { MigrationContext } from "../context.ts";

/** The destination could not claim a guest without that disk, and would destroy the migrated copy. */
export function refuseIfAwaitingDisk({ config, domains }: MigrationContext, guest: GuestId): void {
  const domain = domains.byName.get(guest);
  const running = domain && new AppliedDefinitions(config).get(domain.uuid)?.running;
  if (running?.run === (domain?.run ?? -1) && Object.values(running.tried).includes(withheldChange))
    throw new AgentError(
      "OPERATION_INVALID",
      "it waits for a disk that it cannot get yet; see `berth status`, or remove that disk from its promise",
    );
}
