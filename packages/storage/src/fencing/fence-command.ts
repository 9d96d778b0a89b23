/**
 * Runs the operator's `disk_fence` command, which cuts a host off from a guest's disks. It runs on the new owner before
 * the guest starts. Exit code 0 asserts that the host can no longer reach the disks; any other result keeps the guest
 * off.
 */

import type { GuestId, HostId } from "@berth/claims";
import { guestArgument, redactValues } from "@berth/model";
import { diskFenceWords } from "@berth/runtime/config/disk-fence";
import { runTool, ToolError } from "../run-tool.ts";

/** Below the protocol's 60 s limit for an action, and enough for two attempts on a slow power switch. */
export const diskFenceMs = 50_000;

/** Shorter arguments, such as a plug number, are not redacted, because that would garble the command's output. */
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
    // Escape the name: for a guest named -h many commands would print help and exit 0, which asserts that the host is
    // fenced.
    await runTool([file, ...args, host, guestArgument(guest)], { timeoutMs });
  } catch (error) {
    if (!(error instanceof ToolError)) throw error;
    const values = args.map((arg) => arg.replace(/^[\w-]+=|^--[\w-]+$|^-\w/, ""));
    const secrets = values.filter(({ length }) => length >= minSecretLength);
    throw new ToolError(error.summary, error.exit, redactValues(error.output, secrets));
  }
}
