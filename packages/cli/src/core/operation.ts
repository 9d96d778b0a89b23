/** The agent validates an operator command twice: in a dry run, whose plan the user confirms, and when it executes. */
import type { AgentClient } from "@berth/agent/api/client";
import type { OperationRequest, Plan } from "@berth/agent/operations/check-request";
import type { Command as AgentCommand } from "@berth/agent/operations/command-table";
import { AgentError } from "@berth/runtime/agent-error";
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

const unknownToOldAgents: readonly AgentCommand["kind"][] = [
  "reboot",
  "stop",
  "start",
  "cordon",
  "uncordon",
  "shutdown",
  "cancel-shutdown",
  "maintenance",
  "plan-maintenance",
];

export function oldAgentError(what: string): AgentError {
  const remedy = "restart it after the upgrade: systemctl restart berth-agent";
  return new AgentError("OPERATION_INVALID", `this host's agent is too old for ${what}`, { remedy });
}

/** @throws AgentError if the command is refused */
export async function prepare(
  client: AgentClient,
  { command, host, operator }: Pick<OperationRequest, "command" | "host"> & { readonly operator: string },
): Promise<Prepared> {
  const request = { command, host, operator, strict: true };
  const current = await client.operate({ ...request, dry_run: true }).catch((error: unknown) => {
    // An older agent, still running during an upgrade, rejects workflows, and up to 0.2.0+500fbbe also the options.
    if (!(error instanceof AgentError && error.code === "OPERATION_INVALID")) throw error;
    if (!unknownToOldAgents.includes(command.kind)) return undefined;
    throw error.condition === "FIELD_UNKNOWN" ? oldAgentError(`\`berth ${command.kind}\``) : error;
  });
  const plan = current ?? (await operateOldAgent(client, { ...request, dry_run: true }));
  return {
    plan,
    remoteOperator: plan.host === plan.asSeenBy ? null : operator,
    send: (final = command) =>
      current === undefined
        ? operateOldAgent(client, { ...request, command: final })
        : client.operate({ ...request, command: final }),
  };
}

/** Runs the agent's own checks and workflows here, on the old agent's snapshot, and sends it the resulting steps. */
async function operateOldAgent(
  client: AgentClient,
  request: OperationRequest & { readonly operator: string },
): Promise<Plan> {
  const { checkRequest } = await import("@berth/agent/operations/check-request");
  const { runWorkflow } = await import("@berth/agent/operations/workflows");
  const { operator } = request;
  const check = async (checked: OperationRequest) =>
    checkRequest({ ...checked, dry_run: true }, await client.snapshot());
  const operate = async (step: OperationRequest) =>
    step.strict ? (await prepare(client, { ...step, operator })).send() : client.operate(step);
  const workflow = runWorkflow({ ...client, check, operate }, request);
  if (workflow !== undefined) return workflow;
  const plan = await check(request);
  if (request.dry_run === true) return plan;
  const remote = plan.host === plan.asSeenBy ? {} : { host: plan.host, operator };
  for (const step of plan.steps) await client.operate({ command: step as AgentCommand, ...remote });
  return plan;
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
