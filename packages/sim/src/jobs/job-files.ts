/** The files of jobs on a simulated disk. */
import type { JobEntry } from "@berth/records/jobs/job-replica";
import type { Disk } from "../host/disk.ts";
import type { SimulatedJob } from "./commands.ts";

export const voterKey = "jobs/voter";

export function jobKey(id: string): string {
  return `jobs/entry/${id}`;
}

export function isJobKey(key: string): boolean {
  return key.startsWith("jobs/");
}

/** Returns each job's file by its key. A damaged one is null. */
export function jobFiles({ records }: Disk): [key: string, entry: JobEntry<SimulatedJob> | null][] {
  return [...records].filter(([key]) => key.startsWith(jobKey(""))) as [string, JobEntry<SimulatedJob> | null][];
}
