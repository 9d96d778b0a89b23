/**
 * Creates a set of files completely or not at all. Each is written as a draft, whose name contains the job's id. The
 * drafts' versions are stored before any gets its final name, so that the job can tell its own files from others there.
 */
import { Refusal } from "../../refusal.ts";
import { attempt, type Task } from "../../task.ts";
import { compareFiles, type FilePorts, type JobFile, requireStorage, versionAt } from "./job-files.ts";

export interface CreationPorts extends FilePorts {
  readonly jobId: string;
  /** Ends this host's processes and backup jobs that write to these drafts. */
  endWriters(drafts: readonly string[]): Task;
  /** Makes the contents and names of files durable. */
  sync(paths: readonly string[]): Task;
  /** Fails if `path` exists. */
  rename(draft: string, path: string): Task;
  /** Stores the files at a quorum. Fails if another host has taken the job over. */
  save(files: readonly JobFile[]): Task;
  warn(text: string): void;
}

export function draftPath(path: string, jobId: string): string {
  return `${path}.berth-${jobId}`;
}

const draftsOf = ({ jobId }: CreationPorts, files: readonly JobFile[]) =>
  files.map(({ path }) => draftPath(path, jobId));

/** @param write writes all drafts */
export function* createFiles(ports: CreationPorts, files: readonly JobFile[], write: Task): Task {
  try {
    yield* write;
    yield* ports.sync(draftsOf(ports, files));
    const written: JobFile[] = [];
    for (const file of files) {
      const seen = yield* versionAt(ports, draftPath(file.path, ports.jobId));
      if (seen === undefined) throw new Refusal(`the draft of ${file.path} was removed meanwhile`);
      written.push({ ...file, seen });
    }
    yield* ports.save(written);
    for (const { path } of files) yield* ports.rename(draftPath(path, ports.jobId), path);
    yield* ports.sync(files.map(({ path }) => path));
  } catch (error) {
    // A host that has lost the job does not recover it, and may have begun a draft after its successor cleaned up.
    yield* attempt(removeDrafts(ports, files));
    throw error;
  }
}

export function* recoverCreation(ports: CreationPorts, files: readonly JobFile[]): Task<"done" | "undone"> {
  // The drafts go first, so that an earlier run which is still alive cannot rename one after the comparison.
  yield* removeDrafts(ports, files);
  const { unchanged } = yield* compareFiles(ports, files);
  if (unchanged.length < files.length) {
    yield* undoCreation(ports, files);
    return "undone";
  }
  yield* ports.sync(unchanged);
  return "done";
}

export function* undoCreation(ports: CreationPorts, files: readonly JobFile[]): Task {
  yield* requireStorage(ports, files);
  const { unchanged, changed } = yield* compareFiles(ports, files);
  const users = yield* ports.users(unchanged);
  for (const path of changed) ports.warn(`${path} is kept, because something else has written it`);
  for (const [path, user] of users) ports.warn(`${path} is kept, because ${user} uses it`);
  yield* ports.remove(unchanged.filter((path) => !users.has(path)));
}

function* removeDrafts(ports: CreationPorts, files: readonly JobFile[]): Task {
  yield* ports.endWriters(draftsOf(ports, files));
  yield* requireStorage(ports, files);
  yield* ports.remove(draftsOf(ports, files));
}
