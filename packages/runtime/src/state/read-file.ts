/** All whole-file reads go through these type and size checks, so that no path can block or exhaust memory. */
import { closeSync, constants, fstatSync, openSync, promises, readSync, type Stats, statSync } from "node:fs";
import { formatSize } from "@berth/model/units";
import { AgentError } from "../agent-error.ts";

const mebibyte = 1024 ** 2;

export const fileLimits = {
  policy: { bytes: 16 * mebibyte, subject: "policy and data files", remedy: "split it" },
  configuration: { bytes: 4 * mebibyte, subject: "configuration files", remedy: "split it into files of conf.d" },
  secret: { bytes: mebibyte, subject: "keys, tokens, passwords and certificates", remedy: "check the path" },
  /** Close to Node's maximum string length, so that every file of an earlier release is still accepted. */
  state: { bytes: 511 * mebibyte, subject: "backups and state files", remedy: "check the path" },
  hashed: { bytes: 1024 * mebibyte, subject: "files that policy hashes", remedy: "hash a smaller file" },
} as const;

export type FileKind = keyof typeof fileLimits;

export interface ReadOptions {
  /** Allows a pipe or /dev/stdin and waits for its writer. Meant for paths from the command line. @default false */
  readonly allowPipe?: boolean;
  /** Called with the opened file's status before it is read; may throw. */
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

export function readFailure(error: unknown): string {
  if (error instanceof FileRefused) return error.reason;
  const code = (error as NodeJS.ErrnoException).code;
  if (code === "ENOENT") return "no such file";
  if (code === "EACCES" || code === "EPERM") return "permission denied";
  return error instanceof Error ? error.message : String(error);
}

/** @throws FileRefused, or the file system's error */
export function readBytes(path: string, kind: FileKind, { allowPipe = false, inspect }: ReadOptions = {}): Buffer {
  // Standard input may be a socket or a terminal, which cannot be opened by name.
  const isStdin = allowPipe && path === "/dev/stdin" && !fstatSync(0).isFile();
  // Check before opening, because merely opening a watchdog device would arm it.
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

export function readUtf8(path: string, kind: FileKind, options?: ReadOptions): string {
  return readBytes(path, kind, options).toString("utf8");
}

export async function readBytesAsync(path: string, kind: FileKind): Promise<Buffer> {
  check(path, await promises.stat(path), kind, false);
  return promises.readFile(path, { flag: constants.O_RDONLY | constants.O_NONBLOCK });
}

/** Formats a size, rounding up so that a size above a limit never looks equal to it. */
export function formatFileSize(bytes: number): string {
  return formatSize(bytes, { unitMin: "KiB", unitMax: "MiB", round: Math.ceil });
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
  const found = size === undefined ? "it is" : `at ${formatFileSize(size)} it is`;
  return new FileRefused(
    path,
    "size",
    `${found} larger than the limit of ${formatFileSize(bytes)} for ${subject}; ${remedy}`,
  );
}

/** How long to wait for a named pipe's writer, which a script may start just after the reader. */
const writerWaitMs = 2_000;
const pollMs = 5;

/** Enforces the size limit again, because pipes and /proc files report no size and any file may grow. */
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
    // A short read that matches the file's size means end of file.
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

/** Returns the number of bytes read, or undefined if a pipe has no data yet. */
function readAvailable(file: number, buffer: Buffer, offset: number, status: Stats): number | undefined {
  try {
    return readSync(file, buffer, offset, buffer.length - offset, null);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "EAGAIN" && !status.isFile()) return undefined;
    throw error;
  }
}
