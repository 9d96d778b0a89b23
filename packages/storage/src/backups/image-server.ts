/**
 * Serves an image read-only over NBD. Its reader can then be another user, as `root_squash` requires. The server takes
 * no lock, so it keeps no guest from starting; the caller must discard what it has read after such a start.
 */

import { existsSync } from "node:fs";
import { chmod, mkdir, mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { setTimeout as delay } from "node:timers/promises";
import { AgentError } from "@berth/runtime/agent-error";
import { type ImageFile, nbdImage, nodeOf } from "../image-files.ts";
import { runTool } from "../run-tool.ts";
import { hasStorageUsers } from "../storage-user.ts";
import { copyTimeoutMs } from "../write-watch.ts";
import { threadsMax } from "./writer/clusters.ts";

const pollMs = 10;

/**
 * @param use gets a signal that also aborts if the server ends
 * @param at the path of the socket, in a directory that only its readers can enter
 */
export async function serveImage<Result>(
  image: ImageFile,
  signal: AbortSignal,
  use: (served: ImageFile, signal: AbortSignal) => Promise<Result>,
  at?: string,
): Promise<Result> {
  // Only root, and its tools that keep the right to search directories, get past the outer directory.
  const outer = await mkdtemp(`${tmpdir()}/berth-export-`);
  const [socket, pidFile, ended] = [at ?? `${outer}/open/nbd`, `${outer}/open/pid`, new AbortController()];
  const serving = AbortSignal.any([signal, ended.signal]);
  try {
    await mkdir(`${outer}/open`);
    await chmod(`${outer}/open`, 0o777);
    const files = [`--socket=${socket}`, `--pid-file=${pidFile}`];
    const args = ["--read-only", "--persistent", `--shared=${threadsMax + 4}`, ...files, ...argumentsOf(image)];
    runTool(["nice", "-n", "20", "qemu-nbd", ...args], { timeoutMs: copyTimeoutMs, signal: serving }).then(
      () => ended.abort(new AgentError("OPERATION_FAILED", "qemu-nbd has ended")),
      (error: unknown) => ended.abort(error),
    );
    // The socket exists before it accepts connections. The server writes its pid once it serves the image.
    for (; !existsSync(pidFile); await delay(pollMs)) serving.throwIfAborted();
    // This fails for the socket of another user, which root can open anyway.
    await chmod(socket, 0o666).catch(() => {});
    const result = await use(nbdImage(socket), serving).catch(async (error: unknown) => {
      // The server's own error says more than the broken connection.
      await delay(10 * pollMs);
      throw serving.reason ?? error;
    });
    serving.throwIfAborted();
    return result;
  } finally {
    ended.abort();
    await Promise.all([outer, socket].map((path) => rm(path, { recursive: true, force: true })));
  }
}

/** Gives a tool access to an image that only root can read. It needs a server only if it may run as another user. */
export function readImageAsAnyUser<Result>(
  image: ImageFile,
  signal: AbortSignal,
  use: (readable: ImageFile, signal: AbortSignal) => Promise<Result>,
): Promise<Result> {
  if (hasStorageUsers()) return serveImage(image, signal, use);
  return use({ path: argumentsOf(image).at(-1) as string, format: image.format }, signal);
}

function argumentsOf(image: ImageFile): readonly string[] {
  const { path, format, options = [] } = image;
  const objects = options.flatMap((word, index) => (options[index - 1] === "--object" ? ["--object", word] : []));
  // Only files and devices have QEMU's locks.
  if (!path.startsWith("/")) return [...objects, `--format=${format}`, path];
  const unlocked = (_key: string, value: unknown) =>
    typeof value === "object" && value !== null && "filename" in value ? { ...value, locking: "off" } : value;
  // Another host, or DRBD, may have written past this host's page cache.
  const cache = path.startsWith("/dev/") ? ["--cache=none"] : [];
  return [...cache, `json:${JSON.stringify({ ...nodeOf(image), "force-share": true }, unlocked)}`];
}
