/** A command that changes at most the policy waits for its guest's other job, and is planned once that has ended. */
import { type GuestCommand, guestsOf, waitsForOtherJobs } from "@berth/agent/commands/command-table";
import { isUnderWay, type JobItem, shortId } from "@berth/agent/status/items/job-items";
import { AgentError, conditionOf } from "@berth/runtime/agent-error";
import { connect } from "../core/agent-session.ts";
import { CliError } from "../core/cli-error.ts";
import { parsePeriod } from "../core/period.ts";
import type { Session } from "../core/session.ts";
import type { SignOptions } from "../policy/sign.ts";
import { type Progress, waitUntil } from "../waiting/wait.ts";
import { isTimed } from "./follow-job.ts";

const afterwards = "this command has changed nothing";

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
    if (interrupt?.aborted) throw new CliError("NOT_DONE_YET", `stopped waiting; ${afterwards}`);
  };
  if (options.dryRun === true || !waitsForOtherJobs(command)) return run(checkInterrupt);
  const timeoutSeconds = parsePeriod("--timeout", options.timeout);
  const client = await connect(options, session);
  let result: Promise<Result> | undefined;
  const poll = async (): Promise<Progress> => {
    checkInterrupt();
    const { items } = await client.list("jobs").catch((error: unknown) => {
      if (interrupt !== undefined && error instanceof AgentError && error.code === "AGENT_UNREACHABLE") throw error;
      // The agent checks for other jobs too, and `run` reports it if the agent is not running.
      return { items: [] };
    });
    const other = items.find((job) => blocks(job, command));
    if (other !== undefined) {
      const left = `Waiting for job ${shortId(other)}, \`berth ${other.command}\`.`;
      return { done: false, left, restartsTimeout: !isTimed(other) };
    }
    // The errors of `run` bypass the loop, which would repeat the command after an absence of the agent.
    const attempt = run(checkInterrupt);
    if (await attempt.then(() => false, isConflict)) return { done: false, left: "another job was faster", note: null };
    result = attempt;
    return { done: true };
  };
  // A command that need not wait leaves the handling of signals to `run`.
  if (!(await poll()).done) {
    interrupt = session.terminal.interruptSignal();
    // The random period separates commands that have refused each other.
    const periodMs = 500 * (1 + Math.random());
    const wait = { poll, timeoutSeconds, what: "the other job", afterwards, periodMs };
    await waitUntil({ ...wait, signal: interrupt, mayTimeOut: true }, session);
  }
  return result ?? run(checkInterrupt);
}

function isConflict(error: unknown): boolean {
  return error instanceof CliError && conditionOf(error.cause) === "JOB_CONFLICT";
}

/** A repeated deletion follows the job of the first one. */
function blocks(job: JobItem, command: GuestCommand): boolean {
  if (command.kind === "delete" && job.steps.includes("retire")) return false;
  return isUnderWay(job) && guestsOf(command).some((name) => job.guests.includes(name));
}
