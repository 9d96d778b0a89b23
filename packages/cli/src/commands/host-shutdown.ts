import type { AgentClient } from "@berth/agent/api/client";
import type { MovePlan } from "@berth/agent/migration/calls";
import { reasonOf } from "@berth/runtime/agent-error";
import type { Command } from "commander";
import { type AgentOptions, addAgentOptions, connect } from "../core/agent-session.ts";
import { CliError } from "../core/cli-error.ts";
import { abbreviateList, addConfirmOption, type ConfirmOptions, confirmAction } from "../core/confirm.ts";
import { migrationSecondsAtShutdown } from "../core/host-config.ts";
import { parsePeriod } from "../core/period.ts";
import type { Session } from "../core/session.ts";
import { MoveProgress } from "../migration/move-progress.ts";
import { agentAwayMs, awaitShutdown } from "../waiting/shutdown.ts";

const operator = "host-shutdown";

export function define(command: Command, session: Session): void {
  addAgentOptions(addConfirmOption(command))
    .addHelpText("after", help)
    .action(async (options: AgentOptions & ConfirmOptions) => {
      // If this command fails, the unit powers the guests off.
      const client = await connect(options, session, { deadlineMs: agentAwayMs });
      await confirmAction(
        ["This host will move or shut down all its guests, and run none until its agent restarts."],
        options,
        session,
      );
      const migrationSeconds = await migrationSecondsAtShutdown(options, session);
      const plans = await drain(client, migrationSeconds, session);
      await client.operate({ command: { kind: "switching-off" }, operator });
      const progress = new MoveProgress(client, session, "text");
      const live = plans.filter(({ how }) => how === "live");
      const timeoutSeconds = drainTimeout(session) + migrationSeconds;
      const shutdown = await awaitShutdown(client, session, () => progress.isSending(live), timeoutSeconds);
      if (shutdown === undefined) throw new CliError("SHUTDOWN_FAILED", "the agent does not report a shutdown");
      if (shutdown.guests.length > 0)
        throw new CliError("SHUTDOWN_FAILED", `${abbreviateList(shutdown.guests)} could not be shut down`);
      session.note("This host runs no guests, and may power off.");
    });
}

/** An invalid value is ignored, because a failure of this command would power the guests off at once. */
function drainTimeout(session: Session): number {
  const text = session.terminal.environment.BERTH_DRAIN_TIMEOUT;
  try {
    if (text) return parsePeriod("BERTH_DRAIN_TIMEOUT", text);
  } catch (error) {
    session.note(`warning: the shutdown has no time limit of its own: ${reasonOf(error)}`);
  }
  return Number.POSITIVE_INFINITY;
}

/** The drain is refused during a hold or a shutdown of the fleet. The guests then stop here. */
async function drain(client: AgentClient, bootAfter: number, session: Session): Promise<readonly MovePlan[]> {
  const command = { kind: "drain", allow_stranded: true, skip_held: true, migrate: { boot_after: bootAfter } } as const;
  try {
    const { moves = [], quorum_loss: loss } = await client.operate({ command, operator });
    if (loss !== undefined) session.note(`warning: ${loss}. Guests on other hosts pause after shutdown_grace.`);
    return moves;
  } catch (error) {
    session.note(`The guests stay on this host: ${reasonOf(error)}.`);
    return [];
  }
}

const help = `
The agent's unit runs this when the host powers off or reboots. Guests move to hosts that stay up, and the rest shut
down here. If the quorum is leaving too, the command waits for the guests of the other departing hosts.
If BERTH_DRAIN_TIMEOUT is set, the command fails after that period, and the unit powers the remaining guests off.
`;
