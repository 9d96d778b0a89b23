/** The kernel reuses PIDs, so a process is identified by its PID and start time, which are unique until reboot. */
import { existsSync, readdirSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { GuestId, ProcessIdentity } from "@berth/claims";
import { readOrUndefined, readTextOrUndefined } from "@berth/runtime/state/read-text";
import type { NamedGuest } from "../fence-driver.ts";

export interface ProcessPaths {
  /** @default "/run/libvirt/qemu" */
  readonly pidDirectory?: string;
  /** Where cgroup v2 is mounted. @default "/sys/fs/cgroup" */
  readonly cgroupRoot?: string;
}

/**
 * The result of a kill. `gone`: the process no longer runs, although another may have its PID. `failed`: the kill was
 * not permitted, or the process could not be verified.
 */
export type KillOutcome = "killed" | "gone" | "failed";

/**
 * Returns the process that currently has this PID, or undefined if there is none or it is a zombie. A process has ended
 * only when all its threads have: the main thread may exit while another is blocked in a write.
 */
export function processAt(pid: number): ProcessIdentity | undefined {
  const stat = readOrUndefined(`/proc/${pid}/stat`);
  if (stat === undefined) return undefined;
  // The command name may contain any character, so fields are counted from the last ")" (proc_pid_stat(5)).
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  const ended = isEnded(stat) && liveThread(pid) === undefined;
  return ended ? undefined : { pid, startTicks: Number(fields[19]) };
}

function isEnded(stat: string): boolean {
  return /^[ZX]/.test(stat.slice(stat.lastIndexOf(")") + 2));
}

function liveThread(pid: number): string | undefined {
  return threadsOf(pid).find((thread) => {
    const stat = readOrUndefined(`${thread}/stat`);
    return stat !== undefined && !isEnded(stat);
  });
}

/** Returns each thread's state letter (proc_pid_stat(5)) by thread ID, oldest first. */
export function threadStates(pid: number): ReadonlyMap<number, string> {
  const states = new Map<number, string>();
  for (const thread of threadsOf(pid)) {
    const stat = readOrUndefined(`${thread}/stat`);
    if (stat !== undefined) states.set(Number.parseInt(stat, 10), stat.charAt(stat.lastIndexOf(")") + 2));
  }
  return states;
}

function threadsOf(pid: number): readonly string[] {
  try {
    return readdirSync(`/proc/${pid}/task`).map((thread) => `/proc/${pid}/task/${thread}`);
  } catch {
    return [];
  }
}

/** Uses device and inode, which distinguish an executable from a binary that has since replaced it on disk. */
export function programOf(pid: number): string {
  try {
    const { dev, ino } = statSync(`/proc/${pid}/exe`);
    return `${dev}/${ino}`;
  } catch {
    return `process ${pid}`;
  }
}

export function isAlive(process: ProcessIdentity): boolean {
  return processAt(process.pid)?.startTicks === process.startTicks;
}

/** True only if certain: false if procfs cannot be read, as when file descriptors run out. */
export function hasEnded(target: ProcessIdentity): boolean {
  if (isAlive(target)) return false;
  try {
    readTextOrUndefined(`/proc/${target.pid}/stat`);
    return !isAlive(target);
  } catch {
    return false;
  }
}

/**
 * Returns a guest's hypervisor process from libvirt's PID file, with its cgroup if libvirt created one for the guest.
 * The process counts only if its command line names the guest, because a stale PID file may point to any process.
 */
export function guestProcess(named: NamedGuest, paths: ProcessPaths = {}): ProcessIdentity | undefined {
  const file = join(paths.pidDirectory ?? "/run/libvirt/qemu", `${named.guest}.pid`);
  // Only QEMU guests have a PID file. Checking first avoids an expensive exception for every other guest.
  if (!existsSync(file)) return undefined;
  const pid = Number(readOrUndefined(file)?.trim() || Number.NaN);
  return Number.isSafeInteger(pid) ? identify(pid, named) : undefined;
}

export type CommandLines = ReadonlyMap<number, readonly string[]>;

/** Takes a few milliseconds for a thousand processes. Throws rather than omit a process. */
export function readCommandLines(): CommandLines {
  const lines = new Map<number, readonly string[]>();
  for (const entry of readdirSync("/proc")) {
    const pid = Number(entry);
    const command = Number.isSafeInteger(pid) ? commandOf(pid, readTextOrUndefined) : [];
    if (command.length > 0) lines.set(pid, command);
  }
  return lines;
}

/** For when neither libvirt nor its PID files are available. `lines` is a recent scan to reuse. */
export function findGuestProcesses(
  guests: readonly NamedGuest[],
  lines?: CommandLines,
): ReadonlyMap<GuestId, ProcessIdentity> {
  const found = new Map<GuestId, ProcessIdentity>();
  if (guests.length === 0) return found;
  for (const [pid, command] of lines ?? readCommandLines()) {
    const named = guests.find((guest) => namesGuest(command, guest));
    const process = named === undefined ? undefined : identify(pid, named);
    if (named !== undefined && process !== undefined) found.set(named.guest, process);
  }
  return found;
}

/**
 * Sends SIGKILL to this process and to the guest's own cgroup. Hitting another process would take a PID reuse within
 * the microseconds between checking the start time and sending the signal.
 */
export function killProcess(target: ProcessIdentity, paths: ProcessPaths = {}): KillOutcome {
  if (!isAlive(target)) return hasEnded(target) ? "gone" : "failed";
  const cgroup = guestCgroup(target.pid);
  try {
    process.kill(target.pid, "SIGKILL");
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "ESRCH" ? "gone" : "failed";
  }
  if (cgroup !== undefined) killCgroup(join(paths.cgroupRoot ?? "/sys/fs/cgroup", cgroup));
  return "killed";
}

/** Kernels before 5.14 and hosts with only cgroup v1 lack `cgroup.kill`; there only the process is killed. */
function killCgroup(directory: string): void {
  try {
    writeFileSync(join(directory, "cgroup.kill"), "1", { flag: "r+" });
  } catch {
    // The process has already been signaled; the next poll shows whether it ended.
  }
}

/** Matches only a guest's own cgroup. Killing a daemon's cgroup would take down the daemon, or the host. */
const guestScope =
  /^0::(?<scope>(?:\/[^/\n]+)*?\/(?:machine-(?:qemu|lxc)[^/\n]*\.scope|[^/\n]+\.libvirt-(?:qemu|lxc)))(?:\/|$)/m;

function guestCgroup(pid: number): string | undefined {
  const scope = guestScope.exec(readOrUndefined(`/proc/${pid}/cgroup`) ?? "")?.groups?.scope;
  return scope?.includes("/..") ? undefined : scope;
}

function identify(pid: number, named: NamedGuest): ProcessIdentity | undefined {
  const before = processAt(pid);
  if (before === undefined || !namesGuest(commandOf(pid), named)) return undefined;
  const cgroup = guestCgroup(pid);
  if (!isAlive(before)) return undefined;
  return cgroup === undefined ? before : { ...before, cgroup };
}

function commandOf(pid: number, read = readOrUndefined): readonly string[] {
  const command = read(`/proc/${pid}/cmdline`);
  if (command !== "") return command?.split("\0") ?? [];
  // The command line is empty for a kernel thread, or if the main thread has exited; another thread may still have it.
  const firstEnded = isEnded(readOrUndefined(`/proc/${pid}/stat`) ?? "");
  const thread = firstEnded ? liveThread(pid) : undefined;
  return thread === undefined ? [] : (readOrUndefined(`${thread}/cmdline`)?.split("\0") ?? []);
}

/** QEMU is started with `-uuid` and `-name guest=NAME,...`, with commas doubled. */
function namesGuest(command: readonly string[], { guest, uuid }: NamedGuest): boolean {
  const after = (option: string) => command[command.indexOf(option) + 1] ?? "";
  if (uuid !== "") return command.includes("-uuid") && after("-uuid").toLowerCase() === uuid.toLowerCase();
  const name = `guest=${guest.replaceAll(",", ",,")}`;
  const given = after("-name");
  const rest = given.slice(name.length);
  return command.includes("-name") && given.startsWith(name) && (rest === "" || /^,(?!,)/.test(rest));
}
