/** Carries an operator's command through the shipped validation to a simulated agent. */
import { checkRequest, type Plan } from "@berth/agent/operations/check-request";
import { type Command, operationOf } from "@berth/agent/operations/command-table";
import type { OperatorCommand } from "@berth/claims";
import { AgentError } from "@berth/runtime/agent-error";
import type { Machine } from "../host/machine.ts";
import { snapshotOf } from "./agent-snapshot.ts";
import { commandText } from "./command-text.ts";
import type { Fleet } from "./fleet.ts";

export const operatorName = "ops";

/**
 * Returns the plan, or the reason why there is none. Requests are not strict, because the guarantees must also hold for
 * clients of the API.
 */
export function dryRun(fleet: Fleet, machine: Machine, command: Command): Plan | string {
  if (machine.agent === undefined || !machine.isResponsive) return "the agent does not respond";
  try {
    return checkRequest({ command }, snapshotOf(fleet, machine, machine.agent));
  } catch (error) {
    // The end of a hold is given by the real clock, which would make the log differ from run to run.
    if (error instanceof AgentError) return error.message.replace(/ until \d\d:\d\d$/, "");
    throw error;
  }
}

/** Executes the command's plan. Returns undefined if the command is refused. */
export function submit(fleet: Fleet, machine: Machine, command: Command): Plan | undefined {
  const plan = dryRun(fleet, machine, command);
  const { describe, migration } = operationOf(command);
  if (typeof plan === "string") {
    fleet.log(machine.name, `refused "${describe(command)}": ${plan}`);
    return undefined;
  }
  if (plan.unchanged === true) fleet.log(machine.name, `"${describe(command)}" changes nothing`);
  migration?.execute(command, {
    start: ({ moves }) => {
      for (const { guest, to, boots } of moves)
        sendStep(fleet, machine, { kind: "move", guest, boots, ...(to !== undefined && { to }) });
    },
    cancel: (guest) => sendStep(fleet, machine, { kind: "stay", guest }),
  });
  for (const step of plan.steps) sendStep(fleet, machine, step);
  return plan;
}

/** Passes a step to the protocol without validation. */
export function sendStep(fleet: Fleet, machine: Machine, command: OperatorCommand): void {
  fleet.log(machine.name, `operator command: ${commandText(command)}`);
  machine.agent?.handle({ kind: "operator", command });
}
