/** Until a guest has run with a file, only the job that gave it the file shows whether Berth has created it. */

import type { GuestId } from "@berth/claims";
import { statedText } from "@berth/planner";
import { stepTraits } from "@berth/records/jobs/job";
import type { StartCheck } from "@berth/records/start/start-check";
import { chainOf } from "@berth/records/written-disks";
import * as z from "zod";
import type { HostContext } from "../../core/host-context.ts";
import type { GuestJob, JobStep } from "./job-schema.ts";

export interface GivenFile {
  readonly jobId: string;
  readonly guest: GuestId;
  readonly path: string;
  /** False for an existing image that was only attached. */
  readonly isCreated: boolean;
  /** Undefined for a pool's volume, whose name is never used twice, and for a task of release 0.3.0. */
  readonly inode: string | undefined;
}

const intentSchema = z.object({
  files: z.array(z.object({ path: z.string(), seen: z.object({ inode: z.string() }) })),
});

/** A finished job keeps only the files of its steps, because the rest may contain passwords. */
export function finishedStep({ kind, paths, intent }: JobStep): JobStep {
  return stepTraits[kind].gives ? { kind, paths, intent: intentSchema.safeParse(intent).data } : { kind };
}

/** Returns the files that these jobs have given to guests, the latest last. */
export function givenFiles(jobs: readonly GuestJob[]): readonly GivenFile[] {
  const done = jobs.filter(({ phase }) => phase === "done").sort((a, b) => a.createdMs - b.createdMs);
  return done.flatMap(({ id: jobId, guests, steps }) =>
    steps.flatMap(({ kind, paths = [], intent }) =>
      (stepTraits[kind].gives ? paths : []).map((path) => ({
        jobId,
        guest: (kind === "clone" ? guests[1] : guests[0]) ?? "",
        path,
        isCreated: stepTraits[kind].gives === "created",
        inode: intentSchema.safeParse(intent).data?.files.find((file) => file.path === path)?.seen.inode,
      })),
    ),
  );
}

/** Returns the ids of the jobs that are still the only evidence for a promised file, however old they are. */
export function neededJobs(
  jobs: readonly GuestJob[],
  { policy, startCheck }: Pick<HostContext, "policy"> & { readonly startCheck: Pick<StartCheck, "recordOf"> },
): ReadonlySet<string> {
  const isNeeded = ({ guest, path }: GivenFile) => {
    const [promise, record] = [policy.promises.get(guest), startCheck.recordOf(guest)];
    if (promise === undefined) return policy.inForce.generation === 0;
    const isRecorded = record?.disks.some((disk) => chainOf(disk).includes(path));
    if (isRecorded) return record?.extension?.unopened?.includes(path) === true;
    return statedText(promise).includes(path) && !record?.firmware.some((file) => file.path === path);
  };
  const latest = new Map(givenFiles(jobs).map((file) => [`${file.guest}\0${file.path}`, file]));
  return new Set([...latest.values()].filter(isNeeded).map(({ jobId }) => jobId));
}
