import { accessSync, constants } from "node:fs";
import type { AgentClient } from "@berth/agent/api/client";
import { observerSocket, operatorSocket } from "@berth/runtime/config/agent-config";
import type { Command } from "commander";
import { CliError } from "./cli-error.ts";
import { exitCodes } from "./exit-code.ts";
import { fleetPresence, presenceOf } from "./fleet-presence.ts";
import { readAgentPaths } from "./host-config.ts";
import type { HostOptions } from "./options.ts";
import type { Session } from "./session.ts";

export interface AgentOptions {
  readonly socket?: string;
  readonly config?: string;
}

export function addAgentOptions(command: Command): Command {
  return addSocketOption(command).option("--config <file>", "configuration file (default: /etc/berth/config.yaml)");
}

export function addSocketOption(command: Command): Command {
  return command.option("--socket <path>", "the agent's socket (default: as configured, or /run/berth/agent.sock)");
}

/** Sends no request yet. @throws CliError NO_FLEET, exit code 3, if there is neither a socket nor fleet state */
export async function connect(
  options: AgentOptions,
  session: Session,
  limit: { readonly deadlineMs?: number } = {},
): Promise<AgentClient> {
  const { agentClient } = await import("@berth/agent/api/client");
  const named = namedSocket(options, session);
  if (named !== undefined) return agentClient({ ...limit, socketPath: named });
  const { socketPath, isInFleet: known } = await locateAgent(options, session);
  if (known)
    return agentClient({
      ...limit,
      socketPath: [socketPath, operatorSocket(socketPath), observerSocket(socketPath)].find(mayUse) ?? socketPath,
    });
  throw new CliError("NO_FLEET", `no agent is running on this host (${socketPath}), and it is not in a fleet`, {
    exitCode: exitCodes.agentUnreachable,
    remedy:
      "`berth fleet init` creates a fleet, `berth fleet join` joins one, and `berth sim up` simulates one on this machine.",
  });
}

/** True if an agent socket or fleet state exists. */
export async function isInFleet(options: AgentOptions & HostOptions, session: Session): Promise<boolean> {
  return namedSocket(options, session) !== undefined || (await locateAgent(options, session)).isInFleet;
}

/** Returns the socket path from `--socket`, or else from `BERTH_SOCKET`. Both override the configuration. */
export function namedSocket({ socket }: AgentOptions, session: Session): string | undefined {
  return [socket, session.terminal.environment.BERTH_SOCKET].find((path) => path !== undefined && path !== "");
}

function mayUse(socketPath: string): boolean {
  try {
    accessSync(socketPath, constants.W_OK);
    return true;
  } catch {
    return false;
  }
}

async function locateAgent(
  options: AgentOptions & HostOptions,
  session: Session,
): Promise<{ readonly socketPath: string; readonly isInFleet: boolean }> {
  const { socketPath, stateDir } = await readAgentPaths(options, session);
  // A path that this user cannot access may still exist. The request to the agent then reports the missing permission.
  return { socketPath, isInFleet: presenceOf(socketPath) !== "absent" || fleetPresence(stateDir) !== "absent" };
}
