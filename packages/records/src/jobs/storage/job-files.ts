/** How a job recognizes its files later, and on other hosts. The types are stored, so their field names are fixed. */
import { type DiskFingerprint, type FileStamp, type FoundDisk, fingerprintOf, isSameDisk } from "../../disks.ts";
import { Refusal } from "../../refusal.ts";
import type { Task } from "../../task.ts";

/** Survives a rename, but not a write or a replacement. A fingerprint would match any shared file at the same path. */
export interface FileVersion extends FileStamp {
  readonly inode: string;
}

export interface JobFile {
  readonly path: string;
  readonly directory: DiskFingerprint & { readonly mount?: string | undefined };
  /** Undefined if the file did not exist, or was incomplete. */
  readonly seen?: FileVersion | undefined;
}

export interface FilePorts {
  inspect(path: string): Task<FoundDisk>;
  /** Removes files durably. They need not exist. */
  remove(paths: readonly string[]): Task;
  /** Returns a guest for each file that a promise, a record or a reachable host's domain uses. */
  users(paths: readonly string[]): Task<ReadonlyMap<string, string>>;
}

type Inspector = Pick<FilePorts, "inspect">;

const directoryOf = (path: string) => path.slice(0, path.lastIndexOf("/")) || "/";

export function* describeFile(ports: Inspector, path: string): Task<JobFile> {
  const found = yield* ports.inspect(directoryOf(path));
  return { path, directory: { ...fingerprintOf(found), mount: found.mount }, seen: yield* versionAt(ports, path) };
}

/** Undefined if the file is missing. @throws Refusal if that is unknown */
export function* versionAt(ports: Inspector, path: string): Task<FileVersion | undefined> {
  const { status, stamp = { bytes: 0, modifiedMs: 0 }, inode = "" } = yield* ports.inspect(path);
  if (status.is === "missing") return undefined;
  if (status.is === "present") return { ...stamp, inode };
  throw new Refusal(`${path} cannot be checked: ${status.is === "unknown" ? status.why : "permission is denied"}`);
}

/** Only the job's first host may ask about local files. @throws Refusal unless this host has the files' storage */
export function* requireStorage(ports: Inspector, files: readonly JobFile[]): Task {
  for (const { path, directory } of files) {
    const here = yield* ports.inspect(directoryOf(path));
    if (!isSameDisk(directory, here) && (directory.shared || here.mount !== directory.mount))
      throw new Refusal(`the storage of ${path} is not mounted at ${directory.mount}; mount it`);
  }
}

/** Returns the paths of the files that exist, by whether they are as the job has seen them. */
export function* compareFiles(
  ports: Inspector,
  files: readonly JobFile[],
): Task<Record<"unchanged" | "changed", readonly string[]>> {
  const found = { unchanged: [] as string[], changed: [] as string[] };
  for (const { path, seen } of files) {
    const now = yield* versionAt(ports, path);
    if (now === undefined) continue;
    const isSame = now.inode === seen?.inode && now.bytes === seen.bytes && now.modifiedMs === seen.modifiedMs;
    found[isSame ? "unchanged" : "changed"].push(path);
  }
  return found;
}
