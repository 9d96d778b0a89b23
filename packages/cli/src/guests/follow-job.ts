import { setTimeout as delay } from "node:timers/promises";
import type { JobApi, JobRequest } from "@berth/agent/jobs/commands/plan-job";
import { isUnderWay, type JobItem, type PushedPolicy, shortId } from "@berth/agent/status/items/job-items";
import { formatDuration } from "@berth/model";
import { AgentError, type AgentErrorCode } from "@berth/runtime/agent-error";
import { CliError } from "../core/cli-error.ts";
import { parsePeriod } from "../core/period.ts";
import type { Session } from "../core/session.ts";
import { repeatWhileLate } from "../core/wait-until.ts";
import { printOutcomes } from "../output/outcomes.ts";
import { firstEditNote, reportPush, type SignOptions } from "../policy/sign.ts";

const pollMs = 200;
/** How long a cancellation may take before the command stops following the job. */
const cancellationMs = 15_000;
/** The steps, in percent, in which the progress of a copy is shown. */
const progressStep = 5;
/** `--timeout` applies to these steps, and to a job that waits. Work on images takes as long as it takes. */
const timedSteps: readonly JobItem["step"][] = ["policy", "retire", "undefine", "forget"];

export function isTimed({ state, step }: JobItem): boolean {
  return state !== "running" || timedSteps.includes(step);
}

/** Submits a job and prints its progress. An interrupt cancels the job where that is safe; a hangup does not. */
export async function followJob(
  jobs: JobApi,
  request: JobRequest,
  options: SignOptions,
  session: Session,
): Promise<void> {
  const timeoutSeconds = parsePeriod("--timeout", options.timeout);
  const interrupt = session.terminal.interruptSignal();
  let job = await jobs.submit(request);
  const continues = `job ${shortId(job)} continues; see \`berth get jobs\``;
  let [printed, shown, step, sinceMs] = [0, "", job.step, performance.now()];
  for (;;) {
    for (; printed < job.log.length; printed += 1) await printEntry(job, printed, options, session);
    if (!isUnderWay(job)) return requireDone(job);
    if (interrupt.aborted) {
      job = await cancelJob(jobs, job.id, request.operator).catch(() => job);
      if (isUnderWay(job)) throw new CliError("NOT_DONE_YET", `stopped waiting; ${continues}`);
      continue;
    }
    const left = progressText(job);
    if (left !== undefined && left !== shown) session.note(left);
    if (job.step !== step || !isTimed(job)) sinceMs = performance.now();
    [shown, step] = [left ?? shown, job.step];
    if (performance.now() - sinceMs > 1_000 * timeoutSeconds + pollMs)
      throw new CliError(
        "NOT_DONE_YET",
        `not done within ${formatDuration(timeoutSeconds)}: ${job.reason ?? "the policy is being signed"}; ${continues}`,
      );
    await delay(pollMs);
    job = await repeatWhileLate(() => jobs.get(job.id), interrupt, 1_000 * timeoutSeconds).catch((error: unknown) => {
      if (error instanceof AgentError && error.code === "AGENT_UNREACHABLE")
        session.note(`The agent is gone, but ${continues}.`);
      throw error;
    });
  }
}

/** Returns the job once it has ended, or as it is after a short wait. */
export async function cancelJob(
  jobs: JobApi,
  id: string,
  operator: string | undefined,
  force = false,
): Promise<JobItem> {
  let job = await jobs.cancel(id, { operator, force });
  for (const endMs = performance.now() + cancellationMs; isUnderWay(job) && performance.now() < endMs; ) {
    await delay(pollMs);
    job = await jobs.get(job.id);
  }
  return job;
}

export function noteSentence(sentence: string, session: Session): void {
  session.note(sentence, sentence.startsWith("warning: ") ? "yellow" : undefined);
}

function progressText({ state, step, host, progress, reason }: JobItem): string | undefined {
  if (state === "waiting") return `The job waits: ${reason}.`;
  if (step === "clone") {
    const percent = progressStep * Math.floor((100 * (progress ?? 0)) / progressStep);
    return percent < 100 ? `Copying on ${host}: ${percent}%` : undefined;
  }
  const isSilent = [...timedSteps, "stop", "start", "new-disk", null].includes(step);
  return reason ?? (isSilent ? undefined : `Working on ${host}.`);
}

async function printEntry({ log }: JobItem, index: number, given: SignOptions, session: Session): Promise<void> {
  const entry = log[index] as string | PushedPolicy;
  if (typeof entry === "string") return noteSentence(entry, session);
  // A command prints one outcome, also if it pushes twice.
  const isFirst = log.findIndex((each) => typeof each !== "string") === index;
  const options = { ...given, wait: true, output: isFirst ? given.output : "table" } as const;
  if (entry.unchanged)
    return printOutcomes(
      [{ act: "policy push", target: `policy/${entry.number}`, outcome: "unchanged" }],
      options,
      session,
    );
  await reportPush(entry, "asked", { act: "policy push", options }, session);
  if (entry.first_edit) session.note(firstEditNote);
}

function requireDone({ error }: JobItem): void {
  if (error === null) return;
  // A host's refusal has the exit code of the command's own refusals.
  const code = error.code === "OPERATION_INVALID" ? "REFUSED" : (error.code as AgentErrorCode);
  throw new AgentError(code, error.message, error.remedy === undefined ? {} : { remedy: error.remedy });
}
