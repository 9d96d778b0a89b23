/**
 * A kill ends a process's wait for NFS or FUSE, but not its request. So a process that was killed at once would be gone
 * while its write can still arrive. A thread stops only after its system call has returned, which shows that none is left.
 */
import { readdirSync } from "node:fs";
import { readOrUndefined } from "../state/read-text.ts";

/**
 * The numbers of the calls that change no file: the kinds of read, stat, statfs, access and readlink, and lseek, fcntl,
 * chdir and getdents64. On other architectures, every call counts as a write.
 */
const calls: Readonly<Record<string, { readonly reads: readonly number[]; readonly openat: number }>> = {
  x64: {
    reads: [0, 4, 5, 6, 8, 17, 19, 21, 72, 80, 89, 137, 138, 217, 262, 267, 269, 295, 327, 332, 439],
    openat: 257,
  },
  arm64: { reads: [25, 43, 44, 48, 49, 61, 62, 63, 65, 67, 69, 78, 79, 80, 286, 291, 439], openat: 56 },
};
/** O_CREAT and O_TRUNC. */
const changingFlags = 0o1100n;

/** Stops the process, and kills it unless one of its threads is still in a call that may change a file. Call it again. */
export function killIfDrained(pid: number): void {
  try {
    process.kill(pid, "SIGSTOP");
    const threads = readdirSync(`/proc/${pid}/task`).map((thread) => `/proc/${pid}/task/${thread}`);
    if (threads.every((thread) => hasStopped(thread) || onlyReads(thread))) process.kill(pid, "SIGKILL");
  } catch {
    // The process has exited.
  }
}

function hasStopped(thread: string): boolean {
  return /\) [TtZX] [^)]*$/.test(readOrUndefined(`${thread}/stat`) ?? "");
}

function onlyReads(thread: string): boolean {
  const [number, , , flags = "0"] = readOrUndefined(`${thread}/syscall`)?.split(" ") ?? [];
  const { reads = [], openat } = calls[process.arch] ?? {};
  return reads.includes(Number(number)) || (Number(number) === openat && (BigInt(flags) & changingFlags) === 0n);
}
