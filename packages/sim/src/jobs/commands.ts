import type { Job, StepKind } from "@berth/records/jobs/job";

/** The steps of each simulated command. `job-steps.ts` says what they do. */
export const jobCommands = {
  edit: ["policy"],
  clone: ["clone", "policy"],
  grow: ["grow-disk", "policy", "grow-disk"],
  delete: ["delete-disks"],
  move: ["move-disk", "policy"],
  merge: ["delete-snapshot"],
  revert: ["revert-snapshot"],
} as const satisfies Record<string, readonly StepKind[]>;

export type JobCommand = keyof typeof jobCommands;

export interface SimulatedJob extends Job {
  /** How long each step takes. */
  readonly stepMs: number;
}
