import type { HostId } from "@berth/claims";
import type { RemoteCommand } from "@berth/p2p/agent-notice";
import { AgentError } from "@berth/runtime/agent-error";
import type { AgentSnapshot } from "../status/agent-snapshot.ts";
import type { Command } from "./command-table.ts";
import { guestsOwnedBy, whyStranded } from "./guest-checks.ts";
import type { RemoteOutcome } from "./remote-commands.ts";
import type { StoredOrder } from "./stored-orders.ts";

const lackedByOldReleases = ["reboot", "cordon", "uncordon"];

export function remoteFailure(
  host: HostId,
  outcome: Exclude<RemoteOutcome, { readonly kind: "taken" }>,
  { self, members }: AgentSnapshot,
  command?: RemoteCommand["kind"],
): AgentError {
  const there = `or run the command on ${host} itself`;
  switch (outcome.kind) {
    case "refused":
      return new AgentError("OPERATION_INVALID", `${host} refused: ${outcome.reason}`);
    case "unknown-host":
      return new AgentError("NOT_FOUND", `the fleet of ${self} has no member "${host}"`, {
        remedy: `the members are ${members.members.map(({ hostId }) => hostId).join(", ")}; see \`berth fleet members\``,
      });
    case "not-entitled":
      return new AgentError(
        "NOT_AUTHORISED",
        `${outcome.who} is an observer or no longer a member: it cannot send or receive commands`,
        { remedy: "run it on a host whose role is voter or member" },
      );
    case "not-reached": {
      const { heardAgeMs, heardBy } = outcome;
      const [other] = heardBy;
      const age = heardAgeMs === undefined ? "never seen" : `last seen ${Math.round(heardAgeMs / 1000)} s ago`;
      const others = other === undefined ? "" : `; still reachable from ${heardBy.join(", ")}`;
      return new AgentError("AGENT_UNREACHABLE", `${host} cannot be reached from ${self}: ${age}${others}`, {
        remedy: other === undefined ? `see \`berth peers\`, ${there}` : `run it on ${other}, ${there}`,
      });
    }
    case "too-old":
      return new AgentError("OPERATION_INVALID", `the agent of ${host} is too old for this remote command`, {
        remedy: lackedByOldReleases.includes(command ?? "")
          ? `upgrade Berth on ${host}`
          : `upgrade it, or run it there: ssh ${host} berth ...`,
      });
    case "not-recorded":
      return new AgentError("OPERATION_FAILED", `nothing was sent to ${host}: ${outcome.reason}`);
    case "unanswered":
      return new AgentError(
        "AGENT_UNREACHABLE",
        `${host} did not reply within ${outcome.afterMs / 1000} s: it may or may not have accepted the command`,
        { remedy: `check \`berth get hosts\` and \`berth get guests\`, ${there}; repeating it is safe` },
      );
  }
}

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
