/** Connects the creation and deletion of files in `@berth/records` to this host's storage. */
import { dirname } from "node:path";
import type { GuestId } from "@berth/claims";
import { type CreationPorts, createFiles, draftPath } from "@berth/records/jobs/storage/file-creation";
import { describeFile, type FilePorts, type JobFile } from "@berth/records/jobs/storage/job-files";
import {
  diskHost,
  endToolsOn,
  filesOfBackups,
  type InspectedDisk,
  imageFiles,
  missingMountAbove,
} from "@berth/storage";
import { withMark } from "@berth/storage/volumes";
import { z } from "zod";
import { promiseOf, taskOf } from "../../core/tasks.ts";
import { fleetImageUsers } from "./image-users.ts";
import {
  type InterruptedTask,
  inspect,
  openIfActive,
  type PlannedTask,
  reachableHosts,
  refusal,
  type TaskControl,
  type TaskDependencies,
} from "./task-context.ts";

export const filesIntent = z.object({
  version: z.literal(1),
  files: z.array(
    z.object({
      path: z.string().startsWith("/"),
      directory: z.object({
        shared: z.boolean(),
        ids: z.array(z.string()),
        inode: z.string().exactOptional(),
        mount: z.string().optional(),
      }),
      seen: z.object({ inode: z.string(), bytes: z.number(), modifiedMs: z.number() }).optional(),
    }),
  ),
});

/** `isBackup` is set if the guest's QEMU takes part in the copy. */
export const creationIntent = filesIntent.extend({ isBackup: z.boolean() });

export function readIntent<Intent>(schema: z.ZodType<Intent>, { intent }: InterruptedTask): Intent {
  const { data, success } = schema.safeParse(intent);
  if (success) return data;
  throw refusal("this release cannot read what the job has stored; upgrade Berth on this host");
}

/** @param except the guest whose use of the files does not count */
export function filePorts(deps: TaskDependencies, except?: GuestId): FilePorts {
  return {
    inspect: (path) => taskOf(async () => (await inspect(deps, [path]))[0] as InspectedDisk),
    remove: (paths) => taskOf(() => imageFiles.removeDurably(paths.flatMap(withMark))),
    users: (paths) => taskOf(() => fleetImageUsers(deps, except, paths, reachableHosts(deps))),
  };
}

export function describeFiles(deps: TaskDependencies, paths: readonly string[]): Promise<readonly JobFile[]> {
  return Promise.all(paths.map((path) => promiseOf(describeFile(filePorts(deps), path))));
}

export function hasLocalFile(files: readonly JobFile[]): boolean {
  return files.some(({ directory }) => !directory.shared);
}

export async function requireWritable(paths: readonly string[]): Promise<void> {
  for (const directory of new Set(paths.map(dirname))) {
    const point = missingMountAbove(directory, diskHost());
    if (point !== undefined)
      throw refusal(`nothing is mounted at ${point}, which this host's fstab or a mount unit names; mount it`);
    if (await imageFiles.isReadOnly(directory))
      throw refusal(`the agent may not write to ${directory}; mount it writable, and on NFS use no_root_squash`);
  }
}

export function creationPorts(subject: Omit<InterruptedTask, "intent">, isBackup: boolean): CreationPorts {
  const { deps, guest, jobId } = subject;
  return {
    ...filePorts(deps),
    jobId,
    endWriters: (drafts) =>
      taskOf(async () => {
        for (const draft of drafts) await endToolsOn(draft);
        await using images = isBackup ? await openIfActive(deps, guest) : undefined;
        await images?.exports.endCopyTo(drafts);
        await images?.exports.end();
      }),
    sync: (paths) => taskOf(() => imageFiles.syncWithNames(paths)),
    rename: (draft, path) => taskOf(() => imageFiles.rename(draft, path)),
    save: (files) => taskOf(() => subject.save({ version: 1, files, isBackup })),
    warn: (text) => subject.warn(text),
  };
}

interface Creation {
  readonly paths: string[];
  readonly isBackup?: boolean;
  write(draftOf: (path: string) => string, control: TaskControl): Promise<void>;
}

export async function planCreation(
  { deps, guest, jobId }: Pick<InterruptedTask, "deps" | "guest" | "jobId">,
  { paths, isBackup = false, write }: Creation,
): Promise<Omit<PlannedTask, "sentences">> {
  await requireWritable(paths);
  const [inBackup] = await filesOfBackups(paths, diskHost());
  if (inBackup !== undefined) throw refusal(`${inBackup} would be in the folder of a backup; use --pool`);
  const files = await describeFiles(deps, paths);
  const taken = files.find(({ seen }) => seen !== undefined);
  if (taken !== undefined) throw refusal(`${taken.path} already exists; choose another name, or move that file away`);
  return {
    paths,
    intent: { version: 1, files, isBackup },
    isLocal: hasLocalFile(files),
    run(control) {
      const writing = taskOf(async () => {
        control.signal.throwIfAborted();
        await write((path) => draftPath(path, jobId), control);
        control.signal.throwIfAborted();
      });
      return promiseOf(createFiles(creationPorts({ ...control, deps, guest, jobId }, isBackup), files, writing));
    },
  };
}
