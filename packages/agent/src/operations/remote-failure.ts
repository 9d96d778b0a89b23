import type { HostId } from "@berth/claims";
import { AgentError } from "@berth/runtime/agent-error";
import type { AgentSnapshot } from "../status/agent-snapshot.ts";
import type { RemoteOutcome } from "./remote-commands.ts";

export function remoteFailure(
  host: HostId,
  outcome: Exclude<RemoteOutcome, { readonly kind: "taken" }>,
  { self, members }: AgentSnapshot,
): AgentError {
  const there = `or run the command on ${host} itself`;
  switch (outcome.kind) {
    case "refused": {
      const { code = "OPERATION_INVALID", remedy } = outcome.error ?? {};
      return new AgentError(code, `${host} refused: ${outcome.reason}`, remedy === undefined ? {} : { remedy });
    }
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
        remedy: `upgrade it, or run it there: ssh ${host} berth ...`,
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
