/** Version 1 of a job, as hosts store and send it. */
import { currentStep, guestOf, type JobFailure, type StepKind, stepTraits } from "@berth/records/jobs/job";
import { StepDelayed, TurnInterrupted } from "@berth/records/jobs/job-turn";
import { AgentError, type AgentErrorCode, reasonOf } from "@berth/runtime/agent-error";
import * as z from "zod";
import { guestCalls } from "../../guests/guest-calls.ts";
import type { JobItem } from "../../status/items/job-items.ts";
import { guestEditSchema } from "../policy-edits/guest-edit.ts";

const text = z.string();
const count = z.int().nonnegative();

export const ballotSchema = z.object({ round: count, host: text });
export const runSchema = z.object({ inc: count, life: count, guard: count.or(z.literal("unguarded")).optional() });
export const caughtUpSchema = z.object({
  number: count,
  voters: z.array(z.object({ voter: text, host: text })).readonly(),
});
export const voterRecordSchema = z.object({
  version: z.literal(1),
  caughtUp: caughtUpSchema.optional(),
  hasLostJobs: z.literal(true).optional(),
});
const failureSchema = z.object({
  code: text,
  message: text,
  remedy: text.optional(),
  isFinal: z.boolean().optional(),
});
export const pushedSchema = z.object({
  number: count,
  digest: text,
  from: text,
  unchanged: z.boolean(),
  first_edit: z.boolean(),
});

const stepSchema = z.object({
  kind: z.enum(Object.keys(stepTraits) as StepKind[]),
  task: guestCalls.planTask[0].shape.task.optional(),
  /** The step concerns this name of the job, and not its first. */
  guest: text.optional(),
  /** The files of the task, as the operator has confirmed them. */
  paths: z.array(text).optional(),
  edit: guestEditSchema.optional(),
  /** The hosts that were unreachable when a deletion was accepted, and for which it does not wait. */
  without: z.array(text).readonly().optional(),
  /** The host that is to ask the running guest again for a change that policy already has. */
  repeatsOn: text.optional(),
  /** The stop is refused if the guest has a process, and so only keeps it from starting. */
  onlyIfOff: z.boolean().optional(),
  /** What the step has noted for its own recovery. */
  intent: z.unknown().optional(),
});

export const jobSchema = ballotSchema.extend({
  version: z.literal(1),
  id: z.uuid(),
  guests: z.tuple([text], text),
  /** The id of the first of `guests` when the job was planned. Release 0.5.0 drops it. */
  guestId: text.optional(),
  steps: z.array(stepSchema).readonly(),
  command: text,
  operator: text,
  /** The host that has accepted the command. */
  origin: text,
  createdMs: z.number(),
  /** The number of the newest policy at that time. */
  afterPolicy: count,
  /** The fleet key's signature of the job's edits, if its origin has that key. */
  grant: text.optional(),
  /** Only in a job that an earlier release has stored: the host of release 0.3.0 that performed its tasks. */
  taskHost: text.optional(),
  serial: count,
  phase: z.enum(["forward", "backward", "done", "undone", "failed"]),
  at: count,
  hasBegun: z.boolean(),
  boundTo: text.optional(),
  run: runSchema.optional(),
  beganUnder: z.object({ host: text, inc: count, epoch: count }).optional(),
  withoutQuorum: z.boolean().optional(),
  waitsFor: text.optional(),
  failure: failureSchema.optional(),
  /** An operator has taken note of the failure. */
  isDismissed: z.boolean().optional(),
  log: z.array(z.union([text, pushedSchema])).readonly(),
});

export const entrySchema = z.object({ job: jobSchema, promised: ballotSchema });

/** What only the host that is running a job knows. `left` says what the current step awaits. */
export const progressSchema = z.object({
  fraction: z.number().optional(),
  left: text.optional(),
  activity: text.optional(),
  secondsLeft: z.number().optional(),
});

export type JobStep = z.infer<typeof stepSchema>;
export type GuestJob = z.infer<typeof jobSchema>;
export type JobProgress = z.infer<typeof progressSchema>;

export function newJob(
  parts: Pick<GuestJob, "id" | "guests" | "guestId" | "steps" | "command" | "operator" | "origin" | "afterPolicy">,
): GuestJob {
  const start = { round: 0, host: parts.origin, serial: 1, phase: "forward", at: 0, hasBegun: false } as const;
  return { version: 1, ...parts, ...start, createdMs: Date.now(), log: [] };
}

export function jobItem(job: GuestJob, progress?: JobProgress): JobItem {
  const { id, command, guests, host, operator, phase, waitsFor, failure, log } = job;
  const isOver = phase !== "forward" && phase !== "backward";
  const error =
    isOver && failure !== undefined ? { code: failure.code, message: failure.message, remedy: failure.remedy } : null;
  return {
    id,
    command,
    guest: guestOf(job),
    guests,
    host,
    operator,
    created_at: new Date(job.createdMs).toISOString(),
    state: isOver ? phase : waitsFor === undefined ? "running" : "waiting",
    steps: job.steps.map(({ kind }) => kind),
    step: isOver ? null : (currentStep(job) ?? null),
    progress: progress?.fraction ?? null,
    ...(progress?.activity !== undefined && { activity: progress.activity }),
    ...(progress?.secondsLeft !== undefined && { seconds_left: progress.secondsLeft }),
    reason: (isOver ? error?.message : (waitsFor ?? progress?.left)) ?? null,
    error,
    log,
  };
}

/** These codes say that a step was refused. Any other error may pass. */
const finalCodes: readonly AgentErrorCode[] = ["REFUSED", "NOT_FOUND", "POLICY_INVALID"];

export function failureOf(error: unknown): JobFailure {
  if (error instanceof TurnInterrupted) return { code: "ABORTED", message: error.message };
  if (error instanceof StepDelayed) return { code: "OPERATION_FAILED", message: error.message, isPassing: true };
  if (!(error instanceof AgentError)) return { code: "OPERATION_FAILED", message: reasonOf(error) };
  return { code: error.code, message: reasonOf(error), remedy: error.remedy, isFinal: finalCodes.includes(error.code) };
}

/** Makes a refusal count as a passing failure, after which the job waits. */
export function asPassing(error: unknown): never {
  throw new AgentError("OPERATION_FAILED", reasonOf(error));
}
