/** The agent validates an operator command twice: in a dry run, whose plan the user confirms, and when it executes. */
import type { AgentClient } from "@berth/agent/api/client";
import type { OperationRequest, Plan } from "@berth/agent/operations/check-request";
import type { Command as AgentCommand } from "@berth/agent/operations/command-table";
import type { Command } from "commander";
import { CliError } from "./cli-error.ts";
import type { Session } from "./session.ts";

export interface Prepared {
  readonly plan: Plan;
  /** The operator's name for `-o json` if another host executes the command; otherwise null. */
  readonly remoteOperator: string | null;
  /** @param command replaces the prepared command */
  send(command?: AgentCommand): Promise<Plan>;
}

/** @throws AgentError if the command is refused */
export async function prepare(
  client: AgentClient,
  { command, host, operator }: Pick<OperationRequest, "command" | "host"> & { readonly operator: string },
): Promise<Prepared> {
  const request = { command, host, operator, strict: true };
  const plan = await client.operate({ ...request, dry_run: true });
  return {
    plan,
    remoteOperator: plan.host === plan.asSeenBy ? null : operator,
    send: (final = command) => client.operate({ ...request, command: final }),
  };
}

export function addOperatorOption(command: Command): Command {
  return command.option("--operator <name>", "operator name for the audit trail (default: the current user)");
}

function loginName({ terminal }: Session): string | undefined {
  const { SUDO_USER, USER, LOGNAME } = terminal.environment;
  return [SUDO_USER, USER, LOGNAME].find((name) => name !== undefined && name !== "");
}

/** For commands in which the operator confirms nothing, so the uid will do if the environment has no name. */
export function requesterName(session: Session): string {
  return loginName(session) ?? `uid ${process.getuid?.() ?? "unknown"}`;
}

/** For commands that must record who confirmed them. @throws CliError USAGE */
export function operatorName(named: string | undefined, session: Session): string {
  const name = named ?? loginName(session);
  if (name !== undefined) return name;
  throw new CliError("USAGE", "--operator NAME is needed: the audit trail records who confirmed this");
}
