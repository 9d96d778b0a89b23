/**
 * The operator's `disk_fence`: a command that keeps a host from a guest's disks, run on the new owner before the guest starts. Exit code 0 says that the host
 * no longer reaches them; anything else keeps the guest off, with the command's own words.
 */
import { execFile } from "node:child_process";
import type { GuestId, HostId } from "@berth/claims";
import { AgentError } from "@berth/runtime/agent-error";

/** The protocol gives an act up after 60 s. @default 50 s: a power switch that is slow, and tried twice, has answered */
export const diskFenceMs = 50_000;
/** Of its words so much is told. */
const toldMost = 300;
const outputMost = 1024 * 1024;

/**
 * Runs `COMMAND HOST GUEST`, without a shell.
 *
 * @param command as the configuration has it: the file and its first arguments, with blanks between
 * @throws AgentError OPERATION_FAILED with what the command said last
 */
export function runDiskFence(
  command: string,
  host: HostId,
  guest: GuestId,
  timeoutMs: number = diskFenceMs,
): Promise<void> {
  const [file = "", ...args] = command.split(/ +/);
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  const options = { timeout: timeoutMs, killSignal: "SIGKILL", maxBuffer: outputMost } as const;
  const child = execFile(file, [...args, host, guest], options, (error, output, complaint) => {
    if (error === null) resolve();
    else reject(new AgentError("OPERATION_FAILED", `${file} ${whyNot(error, timeoutMs)}${told(complaint, output)}`));
  });
  child.stdin?.end();
  return promise;
}

function whyNot(error: Parameters<NonNullable<Parameters<typeof execFile>[3]>>[0], timeoutMs: number): string {
  if (error === null) return "";
  if (error.killed === true) return `did not end within ${timeoutMs / 1_000} s`;
  if (typeof error.code === "number") return `ended with exit code ${error.code}`;
  return error.signal ? `was ended by ${error.signal}` : `cannot be run (${error.code ?? error.message})`;
}

/** What it complained of, or else what it said; the end of that, where an error usually stands. */
function told(...texts: readonly string[]): string {
  const words = texts.map((text) => text.replaceAll(/\s+/g, " ").trim()).find((text) => text !== "");
  return words === undefined ? "" : `: ${words.slice(-toldMost)}`;
}
