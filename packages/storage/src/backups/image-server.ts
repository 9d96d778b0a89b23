/**
 * Serves an image read-only over NBD. Its reader can then be another user, as `root_squash` requires. The server takes
 * no lock, so it keeps no guest from starting; the caller must discard what it has read after such a start.
 */
import { existsSync } from "node:fs";
import { chmod, mkdir, mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { setTimeout as delay } from "node:timers/promises";
import { AgentError } from "@berth/runtime/agent-error";
import { copyTimeoutMs, type ImageFile } from "../image-files.ts";
import { runTool } from "../run-tool.ts";

type Source = ImageFile & { readonly options?: readonly string[] };

const pollMs = 10;

/** @param use gets a signal that also aborts if the server ends */
export async function serveImage<Result>(
  image: Source,
  signal: AbortSignal,
  use: (served: ImageFile, signal: AbortSignal) => Promise<Result>,
): Promise<Result> {
  // Only root, and its tools that keep the right to search directories, get past the outer directory.
  const outer = await mkdtemp(`${tmpdir()}/berth-export-`);
  const [socket, ended] = [`${outer}/open/nbd`, new AbortController()];
  const serving = AbortSignal.any([signal, ended.signal]);
  try {
    await mkdir(`${outer}/open`);
    await chmod(`${outer}/open`, 0o777);
    const args = ["--read-only", "--persistent", "--shared=4", `--socket=${socket}`, ...argumentsOf(image)];
    runTool(["nice", "-n", "20", "qemu-nbd", ...args], { timeoutMs: copyTimeoutMs, signal: serving }).then(
      () => ended.abort(new AgentError("OPERATION_FAILED", "qemu-nbd has ended")),
      (error: unknown) => ended.abort(error),
    );
    for (; !existsSync(socket); await delay(pollMs)) serving.throwIfAborted();
    // This fails for the socket of another user, which root can open anyway.
    await chmod(socket, 0o666).catch(() => {});
    const result = await use({ path: `nbd+unix:///?socket=${socket}`, format: "raw" }, serving).catch(
      async (error: unknown) => {
        // The server's own error says more than the broken connection.
        await delay(10 * pollMs);
        throw serving.reason ?? error;
      },
    );
    serving.throwIfAborted();
    return result;
  } finally {
    ended.abort();
    await rm(outer, { recursive: true, force: true });
  }
}

function argumentsOf({ path, format, options = [] }: Source): readonly string[] {
  const isDevice = path.startsWith("/dev/");
  // Another host, or DRBD, may have written past this host's page cache.
  const cache = isDevice || options.includes("-T") ? ["--cache=none"] : [];
  const objects = options.flatMap((word, index) => (options[index - 1] === "--object" ? ["--object", word] : []));
  const described = path.startsWith("/")
    ? { driver: format, file: { driver: isDevice ? "host_device" : "file", filename: path } }
    : path.startsWith("json:") && JSON.parse(path.slice(5));
  // Only files and devices have QEMU's locks.
  if (!["file", "host_device"].includes(described?.file?.driver)) return [...objects, `--format=${format}`, path];
  const image = { ...described, "force-share": true, file: { ...described.file, locking: "off" } };
  return [...cache, `json:${JSON.stringify(image)}`];
}
