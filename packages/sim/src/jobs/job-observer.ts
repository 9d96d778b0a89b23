/** What the simulated steps of jobs tell the oracle, which also keeps their effects on the storage. */
import type { Job } from "@berth/records/jobs/job";
import type { GuestProcess } from "../host/guest-process.ts";
import type { Hypervisor } from "../host/hypervisor.ts";

export type Effect = "none" | "partial" | "complete";

export interface WorkingHost {
  readonly name: string;
  readonly frozen: boolean;
  readonly hypervisor: Hypervisor;
}

export interface JobObserver {
  effectOf(job: Job, index: number): Effect;
  setEffect(job: Job, index: number, effect: Effect): void;
  stepBegan(job: Job): void;
  /** Returns a function to call at the tool's exit. That says whether its effect counts. */
  toolBegan(machine: WorkingHost, job: Job): (hasCompleted: boolean) => boolean;
  blockJobBegan(machine: WorkingHost, job: Job, process: GuestProcess): void;
  pauseBegins(job: Job, process: GuestProcess): void;
  paused(process: GuestProcess): void;
  /** Ends the block job and the pause. Returns whether the job has paused the process. */
  released(job: Job, process: GuestProcess): boolean;
  turnEnded(job: Job): void;
}
