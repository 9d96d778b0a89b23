import type { GuestId, HostId } from "@berth/claims";
import type { JobFailure, StepKind } from "@berth/records/jobs/job";

/** Sent in API responses, so its field names are fixed. */
export interface JobItem {
  readonly id: string;
  /** As typed after `berth`, without options. */
  readonly command: string;
  readonly guest: GuestId;
  /** Also has the name of a clone. */
  readonly guests: readonly GuestId[];
  /** The host that runs the job. */
  readonly host: HostId;
  readonly operator: string;
  readonly created_at: string;
  /** `failed`: the job could be neither completed nor undone, and has kept all data. */
  readonly state: "running" | "waiting" | "done" | "undone" | "failed";
  readonly steps: readonly StepKind[];
  readonly step: StepKind | null;
  /** The completed fraction of the step. Only the job's host knows it. */
  readonly progress: number | null;
  /** What `progress` measures, in a step of several parts: `zeroing`, `copying`, `comparing`, `verifying` or `converting`. */
  readonly activity?: string;
  /** The estimated rest of that work, once it has taken a few seconds. */
  readonly seconds_left?: number;
  /** What the job waits for, or why it did not complete. */
  readonly reason: string | null;
  readonly error: Omit<JobFailure, "isFinal" | "isPassing"> | null;
  /** What has happened so far, in order: sentences, and the policies that the job has pushed. */
  readonly log: readonly (string | PushedPolicy)[];
}

export interface PushedPolicy {
  readonly number: number;
  readonly digest: string;
  readonly from: HostId;
  /** The policy already had the change. */
  readonly unchanged: boolean;
  /** No command had edited the policy before. */
  readonly first_edit: boolean;
}

/** Commands accept the first characters of a job's id. */
export function shortId({ id }: { readonly id: string }): string {
  return id.slice(0, 8);
}

export function isUnderWay({ state }: JobItem): boolean {
  return state === "running" || state === "waiting";
}

export const jobOperatorPrefix = "job ";

/** The operator of a stop that the job has ordered begins with this. */
export function jobOperator(job: { readonly id: string }): string {
  return jobOperatorPrefix + shortId(job);
}
