import type { AgentClient } from "@berth/agent/api/client";
import type { FleetAccess } from "@berth/agent/operations/fleet-access";
import { AgentError } from "@berth/runtime/agent-error";
import { CliError } from "../core/cli-error.ts";
import { oldAgentError } from "../core/operation.ts";

export function fleetAccess(client: AgentClient): FleetAccess {
  return {
    ...client,
    hosts: async () => (await client.list("hosts")).items,
    guests: async () => (await client.list("guests")).items,
    claims: async () => (await client.list("claims")).items,
    inspect: () => Promise.reject(oldAgentError("this call")),
    details: (guest) =>
      client.details(guest).then(
        ({ items }) => items,
        (error: unknown) => {
          throw error instanceof AgentError && error.code === "NOT_FOUND" ? oldAgentError("this command") : error;
        },
      ),
  };
}

const ownCodes = ["REFUSED", "NOT_FOUND", "USAGE", "POLICY_INVALID"] as const;

/** The agent's refusal of a guest command is printed like the command's own, and has the same exit code. */
export function asOwnError(error: unknown): never {
  if (!(error instanceof AgentError)) throw error;
  const code = ownCodes.find((each) => each === error.code);
  throw code === undefined ? error : new CliError(code, error.message, { ...error, cause: error });
}
