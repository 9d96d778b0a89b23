/**
 * Notices every write to a file or device that its storage has failed. Linux reports a failed write-back only to the
 * descriptors that were open at that time, and to the first flush after it. A tool that ignores the result of its own
 * flush therefore hides the failure from a later `sync`, but not from a descriptor that was opened before the tool began.
 */
import { AgentError } from "@berth/runtime/agent-error";
import { runTool, ToolError } from "./run-tool.ts";

export const copyTimeoutMs = 7 * 86_400_000;

export interface WriteWatch extends Disposable {
  /** Makes the file durable, and ends the watch. @throws WriteFailure if any write since its beginning has failed */
  flush(): Promise<void>;
}

export interface WatchOptions {
  /** Creates a missing file, for its owner alone. */
  readonly creates?: boolean | undefined;
  readonly timeoutMs?: number | undefined;
  readonly signal?: AbortSignal | undefined;
}

export class WriteFailure extends AgentError {
  constructor(path: string, why: string) {
    super(
      "OPERATION_FAILED",
      `not all data has reached ${path} (${why}); check the space and the health of its storage`,
    );
  }
}

/** A child process holds the descriptor, because the storage may hang. dd flushes its standard output. */
const hold = 'exec 3<"$1"; echo; read -r _ || exit 0; exec dd if=/dev/null conv=fsync status=none >&3';

export async function watchWrites(path: string, options: WatchOptions = {}): Promise<WriteWatch> {
  const { creates, timeoutMs = copyTimeoutMs, signal } = options;
  const [opened, order] = [Promise.withResolvers<void>(), Promise.withResolvers<string>()];
  const script = creates ? `umask 066; : >>"$1"; ${hold}` : hold;
  const held = runTool(["sh", "-ec", script, "sh", path], {
    input: order.promise,
    onOutput: () => opened.resolve(),
    timeoutMs,
    ...(signal && { signal }),
  });
  await Promise.race([opened.promise, held]);
  return {
    async flush() {
      order.resolve("\n");
      await held.catch((error: unknown) => {
        if (!(error instanceof ToolError && error.exit === 1)) throw error;
        throw new WriteFailure(path, error.output.split(": ").at(-1) ?? "");
      });
    },
    [Symbol.dispose]: () => order.resolve(""),
  };
}
