/**
 * The operator's `disk_fence`: a command that keeps a host from a guest's disks, run on the new owner before the guest starts. Exit code 0 means that the host
 * no longer reaches them; anything else keeps the guest off.
 */

import type { GuestId, HostId } from "@berth/claims";
import { guestArgument, redactValues } from "@berth/model";
import { diskFenceWords } from "@berth/runtime/config/disk-fence";
import { runTool, ToolError } from "../run-tool.ts";

/** Below the protocol's 60 s for an action, and enough for two attempts at a slow power switch. */
export const diskFenceMs = 50_000;

/** Hiding shorter arguments, such as a plug's number, would garble the command's output. */
const minSecretLength = 4;

/**
 * Runs `COMMAND HOST GUEST`, without a shell.
 *
 * @param command the executable and its first arguments, separated by spaces
 * @throws AgentError OPERATION_FAILED with the end of the command's output, without its arguments
 */
export async function runDiskFence(
  command: string,
  host: HostId,
  guest: GuestId,
  timeoutMs: number = diskFenceMs,
): Promise<void> {
  const [file = "", ...args] = diskFenceWords(command);
  try {
    // A guest named -h would make many commands print their help and exit 0, which asserts that the host is fenced.
    await runTool([file, ...args, host, guestArgument(guest)], { timeoutMs });
  } catch (error) {
    if (!(error instanceof ToolError)) throw error;
    const values = args.map((arg) => arg.replace(/^[\w-]+=|^--[\w-]+$|^-\w/, ""));
    const secrets = values.filter(({ length }) => length >= minSecretLength);
    throw new ToolError(error.summary, error.exit, redactValues(error.output, secrets));
  }
}
