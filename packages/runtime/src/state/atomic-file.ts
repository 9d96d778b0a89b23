/** Replaces a file by writing a draft and renaming it, so that a reader finds either the old or the new content. */
import {
  chmodSync,
  chownSync,
  close,
  closeSync,
  fsync,
  fsyncSync,
  mkdirSync,
  open,
  openSync,
  renameSync,
  unlinkSync,
  writeFile,
  writeFileSync,
} from "node:fs";
import { mkdir, rename, unlink } from "node:fs/promises";
import { dirname } from "node:path";
import { promisify } from "node:util";
import { withReserve } from "./space-reserve.ts";

export interface WriteOptions {
  /** The umask applies to it. @default 0o600 */
  readonly mode?: number;
  /**
   * What is on disk when the write ends. After a power cut, `none` may leave an empty file, `file` leaves the old or
   * the new content, and `file-and-directory` leaves the new content. @default "file-and-directory"
   */
  readonly sync?: "none" | "file" | "file-and-directory";
  /** Writers that share a draft must take turns (see `file-lock.ts`). @default the path followed by `.new` */
  readonly draft?: string;
  /** Whether a missing directory is created, with mode 0700. @default true */
  readonly createDirectory?: boolean;
}

/** Set on the draft once it has its content. The umask does not apply to this mode. */
export interface Permissions {
  readonly mode: number;
  readonly owner?: { readonly uid: number; readonly gid: number };
}

function withDefaults(path: string, options: WriteOptions): Required<WriteOptions> {
  return { mode: 0o600, sync: "file-and-directory", draft: `${path}.new`, createDirectory: true, ...options };
}

/** On a full disk, the write draws on the space reserve in the file's directory, if there is one. */
export function writeFileAtomically(
  path: string,
  content: string | Uint8Array,
  options: WriteOptions & { readonly permissions?: Permissions } = {},
): void {
  const { mode, sync, draft, createDirectory } = withDefaults(path, options);
  if (createDirectory) mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
  try {
    withReserve(path, () => writeFileSync(draft, content, { mode, flush: sync !== "none" }));
    if (options.permissions !== undefined) setPermissions(draft, options.permissions);
    renameSync(draft, path);
  } catch (error) {
    try {
      unlinkSync(draft);
    } catch {
      // The caller needs the error of the write.
    }
    throw error;
  }
  if (sync === "file-and-directory") syncDirectory(dirname(path));
}

function setPermissions(path: string, { mode, owner }: Permissions): void {
  // The owner comes first, because changing it clears the set-user-ID and set-group-ID bits.
  if (owner !== undefined) chownSync(path, owner.uid, owner.gid);
  chmodSync(path, mode);
}

/** Keeps a slow disk from blocking the event loop. It does not draw on the space reserve. */
export async function writeFileAtomicallyAsync(
  path: string,
  content: string | Uint8Array,
  options: WriteOptions = {},
): Promise<void> {
  const { mode, sync, draft, createDirectory } = withDefaults(path, options);
  const directory = dirname(path);
  const created = createDirectory ? await mkdir(directory, { recursive: true, mode: 0o700 }) : undefined;
  if (created !== undefined && sync === "file-and-directory") await syncDirectoryAsync(dirname(directory));
  try {
    // The file handles of `fs.promises` would cost several times the CPU time of descriptors.
    await promisify(writeFile)(draft, content, { mode, flush: sync !== "none" });
    await rename(draft, path);
  } catch (error) {
    await unlink(draft).catch(() => {});
    throw error;
  }
  if (sync === "file-and-directory") await syncDirectoryAsync(directory);
}

export function syncDirectory(directory: string): void {
  const descriptor = openSync(directory, "r");
  try {
    fsyncSync(descriptor);
  } finally {
    closeSync(descriptor);
  }
}

export async function syncDirectoryAsync(directory: string): Promise<void> {
  const descriptor = await promisify(open)(directory, "r");
  await promisify(fsync)(descriptor).finally(() => promisify(close)(descriptor));
}
