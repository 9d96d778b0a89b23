import type { HostId } from "@berth/claims";
import { AgentError } from "@berth/runtime/agent-error";
import type { AgentSnapshot } from "../status/agent-snapshot.ts";
import type { Command } from "./command-table.ts";
import { guestsOwnedBy, whyStranded } from "./guest-checks.ts";
import type { StoredOrder } from "./stored-orders.ts";

/** Returns what is stored for an unreachable host. @throws `failure` if the command cannot wait for its return */
export function orderToStore(
  command: Command,
  host: HostId,
  snapshot: AgentSnapshot,
  failure: AgentError,
): StoredOrder["command"] {
  if (command.kind === "cordon") return command.kind;
  if (command.kind === "uncordon" || command.kind === "undrain") {
    const withdraws = snapshot.storedOrders?.some(
      (order) => order.host === host && command.kind.endsWith(order.command),
    );
    if (withdraws) return command.kind;
  }
  if (command.kind !== "drain") throw failure;
  const stranded = guestsOwnedBy(host, snapshot).filter((known) => whyStranded(known, host, snapshot, "place"));
  if (command.allow_stranded || stranded.length === 0) return command.kind;
  const names = stranded.map(({ guest }) => guest).join(", ");
  throw new AgentError(
    failure.code,
    `${failure.message}. No drain is stored, because no other host would take ${names}`,
    {
      remedy: `\`berth cordon ${host}\` keeps other guests away from it; --anyway stores the drain regardless`,
    },
  );
}

/** The command fails, because a script must not go on to work on a host that may still run guests. */
export function storedDrainFailure(host: HostId, { code, message }: AgentError): AgentError {
  return new AgentError(
    code,
    `${message}. The drain is stored and applies when it returns, but it may still run guests`,
    {
      remedy: `see \`berth get guests\`; \`berth undrain ${host}\` withdraws the drain`,
    },
  );
}
