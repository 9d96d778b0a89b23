/** Finds and ends a process group, which its leader identifies. Each function returns whether the group has a process. */
import { readdirSync } from "node:fs";
import type { ProcessIdentity } from "@berth/claims";
import { readOrUndefined } from "@berth/runtime/state/read-text";
import { statusFields } from "./agent-on-duty.ts";

/** Each poll reads the state of every process of the host. */
const drainPollMs = 50;
/** The numbers of read, pread64, readv, preadv and preadv2. On other architectures, every call counts as a write. */
const readCalls: Readonly<Record<string, readonly number[]>> = {
  x64: [0, 17, 19, 295, 327],
  arm64: [63, 67, 65, 69, 286],
};
const draining = new Set<number>();

export function hasGroup(leader: ProcessIdentity): boolean {
  return signalGroup(leader, 0);
}

export function killGroup(leader: ProcessIdentity): boolean {
  return signalGroup(leader, "SIGKILL");
}

/**
 * Stops the group, and kills each process once its writes have returned. A kill ends the wait for NFS or FUSE, but not
 * the write, so a process that was killed at once would be gone while its write can still arrive.
 */
export function drainAndKillGroup(leader: ProcessIdentity): boolean {
  if (!signalGroup(leader, "SIGSTOP")) return false;
  if (draining.has(leader.pid)) return true;
  draining.add(leader.pid);
  const poll = (): void => {
    const members = signalGroup(leader, "SIGSTOP") ? membersOf(leader.pid) : [];
    for (const pid of members.filter(isDrained)) send(pid, "SIGKILL");
    if (members.length > 0) setTimeout(poll, drainPollMs).unref();
    else draining.delete(leader.pid);
  };
  poll();
  return true;
}

/** A thread stops only after its system call has returned. */
function isDrained(pid: number): boolean {
  return entriesOf(`/proc/${pid}/task`).every(
    (thread) => "TtZX".includes(fieldsOf(thread)?.[0] ?? "X") || waitsForRead(pid, thread),
  );
}

function waitsForRead(pid: number, thread: number): boolean {
  const [call] = readOrUndefined(`/proc/${pid}/task/${thread}/syscall`)?.split(" ") ?? [];
  return readCalls[process.arch]?.includes(Number(call)) === true;
}

/** The kernel reuses the pid of a group's leader only once the group has no process. */
function signalGroup({ pid, startTicks }: ProcessIdentity, signal: NodeJS.Signals | 0): boolean {
  if ((startTicksOf(pid) ?? startTicks) !== startTicks) return false;
  const failure = send(-pid, signal);
  if (failure !== undefined) return failure !== "ESRCH";
  // A signal also reaches zombies, and a stopped agent does not reap its children.
  return runsIn(pid, pid) || membersOf(pid).length > 0;
}

/** Returns the error's code if the signal was not sent. */
function send(pid: number, signal: NodeJS.Signals | 0): string | undefined {
  try {
    process.kill(pid, signal);
    return undefined;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code;
  }
}

function membersOf(group: number): readonly number[] {
  return entriesOf("/proc").filter((pid) => runsIn(group, pid));
}

/** A process has ended when all its threads have. */
function runsIn(group: number, pid: number): boolean {
  const fields = fieldsOf(pid);
  return Number(fields?.[2]) === group && (fields?.[0] !== "Z" || Number(fields[17]) > 1);
}

export function startTicksOf(pid: number): number | undefined {
  const fields = fieldsOf(pid);
  return fields && Number(fields[19]);
}

/** Undefined if no process or thread has the id. */
function fieldsOf(id: number): readonly string[] | undefined {
  try {
    return statusFields(id);
  } catch {
    return undefined;
  }
}

function entriesOf(directory: string): readonly number[] {
  try {
    return readdirSync(directory).map(Number).filter(Number.isInteger);
  } catch {
    return [];
  }
}
