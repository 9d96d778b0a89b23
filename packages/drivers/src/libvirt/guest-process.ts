/**
 * Hypervisor processes without libvirt: found, recognised, killed. A pid alone names no process, because the kernel gives it
 * out again; a pid with its start time names one process for as long as the machine is up.
 */
import { existsSync, readdirSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { GuestId, ProcessIdentity } from "@berth/claims";
import { readOrUndefined, readTextOrUndefined } from "@berth/runtime/state/read-text";
import type { NamedGuest } from "../fence-driver.ts";

export interface ProcessPaths {
  /** libvirt's pid files of QEMU guests. @default "/run/libvirt/qemu" */
  readonly pidDirectory?: string;
  /** Where cgroup v2 is mounted. @default "/sys/fs/cgroup" */
  readonly cgroupRoot?: string;
}

/** What became of a kill. `gone`: that process no longer runs, even if another one has its pid now. `failed`: not permitted, or not verifiable. */
export type KillOutcome = "killed" | "gone" | "failed";

/**
 * The process that has this pid now; undefined where there is none, or one that has ended and waits to be reaped. It has ended when all its
 * threads have: the first one may be gone while another is in a write that hangs.
 */
export function processAt(pid: number): ProcessIdentity | undefined {
  const stat = readOrUndefined(`/proc/${pid}/stat`);
  if (stat === undefined) return undefined;
  // The command's name is in parentheses and may hold anything: fields are counted from the last one (proc_pid_stat(5)).
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  const ended = isEnded(stat) && livingThread(pid) === undefined;
  return ended ? undefined : { pid, startTicks: Number(fields[19]) };
}

function isEnded(stat: string): boolean {
  return /^[ZX]/.test(stat.slice(stat.lastIndexOf(")") + 2));
}

/** The procfs directory of a thread that has not ended. */
function livingThread(pid: number): string | undefined {
  return threadsOf(pid).find((thread) => {
    const stat = readOrUndefined(`${thread}/stat`);
    return stat !== undefined && !isEnded(stat);
  });
}

/** The state letter of each thread (proc_pid_stat(5)) by its id, oldest first. */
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

/** The program that a process runs, told apart from one that has replaced it on the disk since. */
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

/** Whether the process has certainly ended. procfs that cannot be read, as without free file descriptors, does not show that. */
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
 * The hypervisor process of a guest by libvirt's pid file, believed only if its command line names the guest: a pid file
 * that outlived its process may hold any process's pid. With its cgroup where libvirt made one for the guest.
 */
export function guestProcess(named: NamedGuest, places: ProcessPaths = {}): ProcessIdentity | undefined {
  const file = join(places.pidDirectory ?? "/run/libvirt/qemu", `${named.guest}.pid`);
  // Only QEMU's guests have one; an exception for each of the others is expensive.
  if (!existsSync(file)) return undefined;
  const pid = Number(readOrUndefined(file)?.trim() || Number.NaN);
  return Number.isSafeInteger(pid) ? identify(pid, named) : undefined;
}

/** Command lines of the machine's processes by pid, split at their arguments; kernel threads have none. */
export type CommandLines = ReadonlyMap<number, readonly string[]>;

/** Reads all of them: some milliseconds on a host with a thousand processes. Throws rather than leave one out. */
export function readCommandLines(): CommandLines {
  const lines = new Map<number, readonly string[]>();
  for (const entry of readdirSync("/proc")) {
    const pid = Number(entry);
    const command = Number.isSafeInteger(pid) ? commandOf(pid, readTextOrUndefined) : [];
    if (command.length > 0) lines.set(pid, command);
  }
  return lines;
}

/**
 * Scans all processes, for when neither libvirt nor its pid files are available.
 * @param lines a recent scan to reuse
 */
export function findGuestProcesses(
  guests: readonly NamedGuest[],
  lines?: CommandLines,
): ReadonlyMap<GuestId, ProcessIdentity> {
  const found = new Map<GuestId, ProcessIdentity>();
  if (guests.length === 0) return found;
  for (const [pid, command] of lines ?? readCommandLines()) {
    const named = guests.find((guest) => names(command, guest));
    const process = named === undefined ? undefined : identify(pid, named);
    if (named !== undefined && process !== undefined) found.set(named.guest, process);
  }
  return found;
}

/**
 * Sends SIGKILL to this process and to the guest's own cgroup. Hitting another process would take a PID reuse within the
 * microseconds between checking the start time and sending the signal.
 */
export function killProcess(target: ProcessIdentity, places: ProcessPaths = {}): KillOutcome {
  if (!isAlive(target)) return hasEnded(target) ? "gone" : "failed";
  const cgroup = guestCgroup(target.pid);
  try {
    process.kill(target.pid, "SIGKILL");
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "ESRCH" ? "gone" : "failed";
  }
  if (cgroup !== undefined) killCgroup(join(places.cgroupRoot ?? "/sys/fs/cgroup", cgroup));
  return "killed";
}

/** Kernels before 5.14, and hosts with cgroup v1 only, have no such file: then SIGKILL of the process was all. */
function killCgroup(directory: string): void {
  try {
    writeFileSync(join(directory, "cgroup.kill"), "1", { flag: "r+" });
  } catch {
    // The process has been signalled already; the next poll shows whether it ended.
  }
}

/**
 * The scope that libvirt made for one guest, and only such a one: a hypervisor that runs in its daemon's own cgroup
 * must not take that daemon, or the machine, with it.
 */
const guestScope =
  /^0::(?<scope>(?:\/[^/\n]+)*?\/(?:machine-(?:qemu|lxc)[^/\n]*\.scope|[^/\n]+\.libvirt-(?:qemu|lxc)))(?:\/|$)/m;

function guestCgroup(pid: number): string | undefined {
  const scope = guestScope.exec(readOrUndefined(`/proc/${pid}/cgroup`) ?? "")?.groups?.scope;
  return scope?.includes("/..") ? undefined : scope;
}

function identify(pid: number, named: NamedGuest): ProcessIdentity | undefined {
  const before = processAt(pid);
  if (before === undefined || !names(commandOf(pid), named)) return undefined;
  const cgroup = guestCgroup(pid);
  if (!isAlive(before)) return undefined;
  return cgroup === undefined ? before : { ...before, cgroup };
}

function commandOf(pid: number, read = readOrUndefined): readonly string[] {
  const command = read(`/proc/${pid}/cmdline`);
  if (command !== "") return command?.split("\0") ?? [];
  // A kernel thread has none, and a first thread that has ended no longer: another one may still tell.
  const firstEnded = isEnded(readOrUndefined(`/proc/${pid}/stat`) ?? "");
  const thread = firstEnded ? livingThread(pid) : undefined;
  return thread === undefined ? [] : (readOrUndefined(`${thread}/cmdline`)?.split("\0") ?? []);
}

/** Whether a command line is this guest's: QEMU is given `-uuid` and `-name guest=NAME,...` with commas doubled. */
function names(command: readonly string[], { guest, uuid }: NamedGuest): boolean {
  const after = (option: string) => command[command.indexOf(option) + 1] ?? "";
  if (uuid !== "") return command.includes("-uuid") && after("-uuid").toLowerCase() === uuid.toLowerCase();
  const name = `guest=${guest.replaceAll(",", ",,")}`;
  const given = after("-name");
  const rest = given.slice(name.length);
  return command.includes("-name") && given.startsWith(name) && (rest === "" || /^,(?!,)/.test(rest));
}
