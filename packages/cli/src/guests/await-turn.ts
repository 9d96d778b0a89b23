/** A command that changes only the policy waits for its guest's other job, and is planned once that has ended. */
import { setTimeout as delay } from "node:timers/promises";
import { type GuestCommand, waitsForOtherJobs } from "@berth/agent/jobs/commands/command-table";
import { isUnderWay, type JobItem, shortId } from "@berth/agent/status/items/job-items";
import { conditionOf } from "@berth/runtime/agent-error";
import { connect } from "../core/agent-session.ts";
import { CliError } from "../core/cli-error.ts";
import { parsePeriod } from "../core/period.ts";
import type { Session } from "../core/session.ts";
import type { SignOptions } from "../policy/sign.ts";
import { isTimed } from "./follow-job.ts";

const pollMs = 500;

/**
 * Calls `run` when the guest has no job, and again if another command was faster. After the timeout it calls `run` a
 * last time, so that the agent explains the refusal.
 * @param run must call `checkInterrupt` before it submits its job
 */
export async function inTurn<Result>(
  command: GuestCommand,
  options: SignOptions,
  session: Session,
  run: (checkInterrupt: () => void) => Promise<Result>,
): Promise<Result> {
  let interrupt: AbortSignal | undefined;
  const checkInterrupt = () => {
    if (interrupt?.aborted) throw new CliError("NOT_DONE_YET", "stopped waiting; this command has changed nothing");
  };
  if (options.dryRun === true || !waitsForOtherJobs(command)) return run(checkInterrupt);
  const timeoutMs = 1_000 * parsePeriod("--timeout", options.timeout);
  const client = await connect(options, session);
  let [sinceMs, shown] = [performance.now(), ""];
  for (;;) {
    // The agent checks for other jobs too, and `run` reports it if the agent is gone.
    const { items } = await client.list("jobs").catch(() => ({ items: [] }));
    const other = items.find((job) => blocks(job, command));
    if (other !== undefined && !isTimed(other)) sinceMs = performance.now();
    const isLate = performance.now() - sinceMs >= timeoutMs;
    if (other === undefined || isLate) {
      try {
        return await run(checkInterrupt);
      } catch (error) {
        if (isLate || !(error instanceof CliError) || conditionOf(error.cause) !== "JOB_CONFLICT") throw error;
      }
    } else if (other.id !== shown) {
      session.note(`Waiting for job ${shortId(other)}, \`berth ${other.command}\`.`);
      shown = other.id;
    }
    interrupt ??= session.terminal.interruptSignal();
    // The random delay separates commands that have refused each other.
    await delay(pollMs * (1 + Math.random()));
    checkInterrupt();
  }
}

/** A repeated deletion follows the job of the first one. */
function blocks(job: JobItem, command: GuestCommand): boolean {
  if (command.kind === "delete" && job.steps.includes("retire")) return false;
  return isUnderWay(job) && "guest" in command && job.guests.includes(command.guest);
}
