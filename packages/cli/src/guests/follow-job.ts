import type { JobApi, JobRequest } from "@berth/agent/commands/plan-job";
import { isWarning } from "@berth/agent/core/job-warnings";
import { isUnderWay, type JobItem, type PushedPolicy, shortId } from "@berth/agent/status/items/job-items";
import { jobOperation } from "@berth/agent/status/views/operations";
import { formatDuration } from "@berth/model";
import { AgentError, type AgentErrorCode } from "@berth/runtime/agent-error";
import { CliError } from "../core/cli-error.ts";
import { parsePeriod } from "../core/period.ts";
import type { Session } from "../core/session.ts";
import { printOutcomes } from "../output/outcomes.ts";
import { firstEditNote, followPush, type SignOptions } from "../policy/sign.ts";
import { progressOf } from "../waiting/operation-progress.ts";
import { uninterrupted, waitUntil } from "../waiting/wait.ts";

const periodMs = 200;
/** How long a waiting job may keep the jobs of other guests from beginning. */
const leftBehindMs = 15_000;
/** How long a cancellation may take before the command stops following the job. */
const cancellationSeconds = 15;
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
  options: SignOptions & { readonly isOneOfMany?: boolean },
  session: Session,
): Promise<void> {
  const timeoutSeconds = parsePeriod("--timeout", options.timeout);
  const signal = session.terminal.interruptSignal();
  let job = await jobs.submit(request);
  let [printed, isFirst, progressedMs] = [0, true, performance.now()];
  const noteOf = progressNotes();
  const poll = async () => {
    const { step } = job;
    if (!isFirst && isUnderWay(job)) job = await jobs.get(job.id);
    const restartsTimeout = isFirst || job.step !== step || !isTimed(job);
    isFirst = false;
    for (; printed < job.log.length; printed += 1) await printEntry(job, printed, options, session);
    if (job.state !== "waiting") progressedMs = performance.now();
    else if (options.isOneOfMany && performance.now() - progressedMs > leftBehindMs)
      throw new CliError("NOT_DONE_YET", `job ${shortId(job)} waits, and continues by itself: ${job.reason}`);
    const left = job.reason ?? "the policy is being signed";
    return progressOf(jobOperation(job), { left, note: noteOf(job) ?? null, restartsTimeout });
  };
  const cancel = async () => {
    job = await cancelJob(jobs, job.id, request.operator, false, session).catch(() => job);
  };
  const what = `job ${shortId(job)}`;
  const afterwards = `${what} continues; see \`berth get jobs\``;
  await waitUntil({ poll, timeoutSeconds, what, afterwards, periodMs, isBrief: true, signal, cancel }, session);
  requireDone(job);
}

/** Returns the job once it has ended, or as it is after a short wait. */
export async function cancelJob(
  jobs: JobApi,
  id: string,
  operator: string | undefined,
  force: boolean,
  session: Session,
): Promise<JobItem> {
  let job = await jobs.cancel(id, { operator, force });
  const poll = async () => {
    if (isUnderWay(job)) job = await jobs.get(job.id);
    return progressOf(jobOperation(job));
  };
  const wait = { poll, timeoutSeconds: cancellationSeconds, what: "the cancellation", periodMs };
  await waitUntil({ ...wait, quiet: true, mayTimeOut: true, signal: uninterrupted }, session);
  return job;
}

export function noteSentence(sentence: string, session: Session): void {
  session.note(sentence, isWarning(sentence) ? "yellow" : undefined);
}

/** The remaining time changes with every poll, so a note is repeated until its percentage has changed. */
function progressNotes(): (job: JobItem) => string | undefined {
  let last: { readonly text: string | undefined; readonly note: string | undefined } | undefined;
  return (job) => {
    const text = progressText(job);
    const isMeasured = job.state === "running" && job.seconds_left !== undefined;
    const note = text && isMeasured ? `${text}, about ${formatDuration(job.seconds_left ?? 0)} left` : text;
    if (last === undefined || last.text !== text) last = { text, note };
    return last.note;
  };
}

function progressText({
  state,
  step,
  host,
  progress,
  reason,
  activity = "copying",
  seconds_left,
}: JobItem): string | undefined {
  if (state === "waiting") return `The job waits: ${reason}.`;
  // Other work is shown only once it has turned out to be slow.
  if ((step === "clone" && activity === "copying") || seconds_left !== undefined) {
    const percent = progressStep * Math.floor((100 * (progress ?? 0)) / progressStep);
    return percent < 100
      ? `${activity.replace(/^./, (first) => first.toUpperCase())} on ${host}: ${percent}%`
      : undefined;
  }
  const isSilent = [...timedSteps, "stop", "start", "new-disk", null].includes(step);
  return reason ?? (isSilent ? undefined : `Working on ${host}.`);
}

async function printEntry({ log }: JobItem, index: number, given: SignOptions, session: Session): Promise<void> {
  const entry = log[index] as string | PushedPolicy;
  if (typeof entry === "string") return noteSentence(entry, session);
  // A command prints one outcome, also if it pushes twice.
  const isFirst = log.findIndex((each) => typeof each !== "string") === index;
  const options = { ...given, output: isFirst ? given.output : "table" } as const;
  if (entry.unchanged)
    return printOutcomes(
      [{ act: "policy push", target: `policy/${entry.number}`, outcome: "unchanged" }],
      options,
      session,
    );
  await followPush(entry, options, session);
  if (entry.first_edit) session.note(firstEditNote);
}

function requireDone({ error }: JobItem): void {
  if (error === null) return;
  // A host's refusal has the exit code of the command's own refusals.
  const code = error.code === "OPERATION_INVALID" ? "REFUSED" : (error.code as AgentErrorCode);
  throw new AgentError(code, error.message, error.remedy === undefined ? {} : { remedy: error.remedy });
}
