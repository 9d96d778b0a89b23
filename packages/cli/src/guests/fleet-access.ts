import type { AgentClient } from "@berth/agent/api/client";
import type { FleetAccess } from "@berth/agent/commands/fleet-access";
import { AgentError } from "@berth/runtime/agent-error";
import { CliError } from "../core/cli-error.ts";

export function fleetAccess(client: AgentClient): FleetAccess {
  return {
    ...client,
    hosts: async () => (await client.list("hosts")).items,
    guests: async () => (await client.list("guests")).items,
    claims: async () => (await client.list("claims")).items,
    inspect: () => Promise.reject(new AgentError("NOT_AUTHORISED", "only an agent inspects another host")),
    details: async (guest) => (await client.details(guest)).items,
  };
}

const ownCodes = ["REFUSED", "NOT_FOUND", "USAGE", "POLICY_INVALID"] as const;

/** The agent's refusal of a guest command is printed like the command's own, and has the same exit code. */
export function asOwnError(error: unknown): never {
  if (!(error instanceof AgentError)) throw error;
  const code = ownCodes.find((each) => each === error.code);
  throw code === undefined ? error : new CliError(code, error.message, { ...error, cause: error });
}
