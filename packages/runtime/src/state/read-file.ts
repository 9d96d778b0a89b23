/** The only way to read a whole file. Its type and size are checked first, so that no path can block a process or fill its memory. */
import { closeSync, constants, fstatSync, openSync, promises, readSync, type Stats, statSync } from "node:fs";
import { AgentError } from "../agent-error.ts";

const mebibyte = 1024 ** 2;

export const fileLimits = {
  policy: { bytes: 16 * mebibyte, subject: "policy and data files", remedy: "split it" },
  configuration: { bytes: 4 * mebibyte, subject: "configuration files", remedy: "split it into files of conf.d" },
  secret: { bytes: mebibyte, subject: "keys, tokens, passwords and certificates", remedy: "check the path" },
  /** Nearly the longest string that Node can hold, so that nothing is refused that any release stored and could read. */
  state: { bytes: 511 * mebibyte, subject: "backups and state files", remedy: "check the path" },
  hashed: { bytes: 1024 * mebibyte, subject: "files that policy hashes", remedy: "hash a smaller file" },
} as const;

export type FileKind = keyof typeof fileLimits;

export interface ReadOptions {
  /** For a path from the command line: it may be a pipe or /dev/stdin, whose writer is waited for. @default false */
  readonly allowPipe?: boolean;
  /** Sees the opened file before it is read, and may throw. */
  readonly inspect?: (status: Stats) => void;
}

export class FileRefused extends AgentError {
  readonly fault: "type" | "size";
  /** The message without the path. */
  readonly reason: string;

  constructor(path: string, fault: "type" | "size", reason: string) {
    super("STATE_FILE_UNAVAILABLE", `${path}: ${reason}`);
    this.fault = fault;
    this.reason = reason;
  }
}

/** Completes "PATH cannot be read: ". */
export function readFailure(error: unknown): string {
  if (error instanceof FileRefused) return error.reason;
  const code = (error as NodeJS.ErrnoException).code;
  if (code === "ENOENT") return "no such file";
  if (code === "EACCES" || code === "EPERM") return "permission denied";
  return error instanceof Error ? error.message : String(error);
}

/** @throws FileRefused, or the error of the file system */
export function readBytes(path: string, kind: FileKind, { allowPipe = false, inspect }: ReadOptions = {}): Buffer {
  // Standard input may be a socket or a terminal, which cannot be opened by name.
  const isStdin = allowPipe && path === "/dev/stdin" && !fstatSync(0).isFile();
  // Before opening, which alone would arm a watchdog device.
  if (!isStdin) check(path, statSync(path), kind, allowPipe);
  const file = isStdin ? 0 : openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
  try {
    const status = fstatSync(file);
    if (!isStdin) check(path, status, kind, allowPipe);
    inspect?.(status);
    return readToEnd(file, path, status, kind);
  } finally {
    if (!isStdin) closeSync(file);
  }
}

/** As {@link readBytes}, in UTF-8. */
export function readUtf8(path: string, kind: FileKind, options?: ReadOptions): string {
  return readBytes(path, kind, options).toString("utf8");
}

/** As {@link readBytes}, without blocking the event loop. */
export async function readBytesAsync(path: string, kind: FileKind): Promise<Buffer> {
  check(path, await promises.stat(path), kind, false);
  return promises.readFile(path, { flag: constants.O_RDONLY | constants.O_NONBLOCK });
}

/** Rounds up, so that a size above a limit never looks equal to it. */
export function formatSize(bytes: number): string {
  return bytes < mebibyte ? `${Math.ceil(bytes / 1024)} KiB` : `${Math.ceil((bytes * 10) / mebibyte) / 10} MiB`;
}

function check(path: string, status: Stats, kind: FileKind, allowPipe: boolean): void {
  if (status.isFile()) {
    if (status.size > fileLimits[kind].bytes) throw tooLarge(path, kind, status.size);
    return;
  }
  if (status.isFIFO() && allowPipe) return;
  // A link to /dev/null is the usual way to mask a configuration file.
  if (kind !== "policy" && status.isCharacterDevice() && status.rdev === statSync("/dev/null").rdev) return;
  const type = status.isDirectory() ? "directory" : status.isFIFO() ? "pipe" : status.isSocket() ? "socket" : "device";
  throw new FileRefused(path, "type", `it is a ${type}, not a regular file; check the path`);
}

function tooLarge(path: string, kind: FileKind, size?: number): FileRefused {
  const { bytes, subject, remedy } = fileLimits[kind];
  const found = size === undefined ? "it is" : `at ${formatSize(size)} it is`;
  return new FileRefused(
    path,
    "size",
    `${found} larger than the limit of ${formatSize(bytes)} for ${subject}; ${remedy}`,
  );
}

/** A script may start the writer of a named pipe just after its reader. */
const writerWaitMs = 2_000;
const pollMs = 5;

/** Pipes and the files of /proc report no size, and any file may grow, so the limit applies here too. */
function readToEnd(file: number, path: string, status: Stats, kind: FileKind): Buffer {
  const limit = fileLimits[kind].bytes;
  let awaitsWriter = status.isFIFO() && !/^\/(?:dev|proc\/self)\/(?:stdin$|fd\/)/.test(path);
  let waitedMs = 0;
  let buffer = Buffer.allocUnsafe(Math.min(Math.max(status.size, 2047), limit) + 1);
  for (let length = 0; ; ) {
    if (length > limit) throw tooLarge(path, kind);
    if (length === buffer.length) buffer = Buffer.concat([buffer], Math.min(length * 4, limit + 1));
    const count = readAvailable(file, buffer, length, status);
    if (count === 0 && !awaitsWriter) return buffer.subarray(0, length);
    // The buffer had room for more, so this is the end.
    if (length === 0 && count === status.size && status.isFile()) return buffer.subarray(0, count);
    if (count !== 0) awaitsWriter = false;
    if (count) length += count;
    else if (awaitsWriter && waitedMs >= writerWaitMs) {
      throw new FileRefused(path, "type", "it is a pipe that no program writes to; start the writer first");
    } else {
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, pollMs);
      waitedMs += pollMs;
    }
  }
}

/** Undefined while the writer of a pipe has sent nothing more. */
function readAvailable(file: number, buffer: Buffer, offset: number, status: Stats): number | undefined {
  try {
    return readSync(file, buffer, offset, buffer.length - offset, null);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "EAGAIN" && !status.isFile()) return undefined;
    throw error;
  }
}
