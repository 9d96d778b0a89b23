/**
 * The operator's `disk_fence`: a command that keeps a host from a guest's disks, run on the new owner before the guest starts. Exit code 0 means that the host
 * no longer reaches them; anything else keeps the guest off.
 */
import { type ExecFileException, execFile } from "node:child_process";
import type { GuestId, HostId } from "@berth/claims";
import { AgentError } from "@berth/runtime/agent-error";

/** Below the protocol's 60 s for an action, and enough for two attempts at a slow power switch. */
export const diskFenceMs = 50_000;
const reportedCharsMax = 300;
const outputBytesMax = 1024 * 1024;

/**
 * Runs `COMMAND HOST GUEST`, without a shell.
 *
 * @param command the executable and its first arguments, separated by spaces
 * @throws AgentError OPERATION_FAILED with the end of the command's output
 */
export function runDiskFence(
  command: string,
  host: HostId,
  guest: GuestId,
  timeoutMs: number = diskFenceMs,
): Promise<void> {
  const [file = "", ...args] = command.split(/ +/);
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  const options = { timeout: timeoutMs, killSignal: "SIGKILL", maxBuffer: outputBytesMax } as const;
  const child = execFile(file, [...args, host, guest], options, (error, output, stderr) => {
    if (error === null) resolve();
    else
      reject(
        new AgentError("OPERATION_FAILED", `${file} ${describeExit(error, timeoutMs)}${outputTail(stderr, output)}`),
      );
  });
  child.stdin?.end();
  return promise;
}

function describeExit(error: ExecFileException, timeoutMs: number): string {
  if (error.killed === true) return `did not finish within ${timeoutMs / 1_000} s`;
  if (typeof error.code === "number") return `failed with exit code ${error.code}`;
  return error.signal ? `was terminated by ${error.signal}` : `cannot be run (${error.code ?? error.message})`;
}

function outputTail(...texts: readonly string[]): string {
  const output = texts.map((text) => text.replaceAll(/\s+/g, " ").trim()).find((text) => text !== "");
  return output === undefined ? "" : `: ${output.slice(-reportedCharsMax)}`;
}
