/**
 * The operator's `disk_fence`: a command that keeps a host from a guest's disks, run on the new owner before the guest starts. Exit code 0 means that the host
 * no longer reaches them; anything else keeps the guest off.
 */
import type { GuestId, HostId } from "@berth/claims";
import { runTool } from "../run-tool.ts";

/** Below the protocol's 60 s for an action, and enough for two attempts at a slow power switch. */
export const diskFenceMs = 50_000;

/**
 * Runs `COMMAND HOST GUEST`, without a shell.
 *
 * @param command the executable and its first arguments, separated by spaces
 * @throws AgentError OPERATION_FAILED with the end of the command's output
 */
export async function runDiskFence(
  command: string,
  host: HostId,
  guest: GuestId,
  timeoutMs: number = diskFenceMs,
): Promise<void> {
  const [file = "", ...args] = command.split(/ +/);
  await runTool([file, ...args, host, guest], { timeoutMs });
}
