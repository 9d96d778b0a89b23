/**
 * Finds containers by their cgroups, which are the source of truth. libvirt's PID file names a helper that may die and
 * leave the container running, and libvirt reports the wrong state for a container that was frozen directly.
 */
import { existsSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import { readUtf8 } from "@berth/runtime/state/read-file";
import {
  type ContainerRecord,
  fitsMachine,
  isSameContainer,
  machineName,
  machineOf,
  type NamedContainer,
  readContainerRecords,
} from "./container-names.ts";

export interface ContainerPaths {
  /** @default "/sys/fs/cgroup" */
  readonly cgroupRoot?: string | undefined;
  /** Directory of libvirt's PID and status files for containers. @default "/run/libvirt/lxc" */
  readonly runDirectory?: string | undefined;
}

/** A cgroup that libvirt created for a container, with at least one process in it. */
export interface ContainerGroup {
  readonly directory: string;
  /** The machine name, `lxc-ID-NAME`. */
  readonly machine: string;
  /** Undefined once libvirt has lost track of the container, as it does when the helper dies. */
  readonly owner: NamedContainer | undefined;
  readonly pid: number;
}

export interface Containers {
  readonly groups: readonly ContainerGroup[];
  readonly records: readonly ContainerRecord[];
}

/** `freezing` means that a freeze was requested, but some process is not frozen yet. */
export type FreezerState = "thawed" | "freezing" | "frozen";

/** Cgroups under which libvirt creates those of guests: partitions and systemd slices. */
const partitionDirectory = /^(?:machine|system|user)$|\.partition$|\.slice$/;

/**
 * Lists all libvirt containers on this host. Reads only a few directories if there are none.
 * @throws AgentError OPERATION_FAILED if anything cannot be read, since an omitted container would count as off
 */
export function findContainers({ cgroupRoot = "/sys/fs/cgroup", runDirectory }: ContainerPaths = {}): Containers {
  try {
    const found = containerDirectories(freezerRoot(cgroupRoot));
    const records = readContainerRecords(runDirectory);
    const groups = found.flatMap(({ directory, machine }) => {
      const owner = records.find(({ id, name }) => machineName(id, name) === machine);
      const pid = anyProcessOf(directory);
      return pid === undefined ? [] : [{ directory, machine, owner, pid }];
    });
    return { groups, records };
  } catch (cause) {
    throw new AgentError("OPERATION_FAILED", `the containers of this host cannot be listed: ${reasonOf(cause)}`, {
      cause,
    });
  }
}

/** Returns the guest's cgroups, and ownerless cgroups whose name could match the guest. */
export function groupsOf(named: NamedContainer, groups: readonly ContainerGroup[]): readonly ContainerGroup[] {
  return groups.filter(({ owner, machine }) =>
    owner === undefined ? fitsMachine(named.name, machine) : isSameContainer(owner, named),
  );
}

/** With cgroup v1, the freezer has its own hierarchy. */
function freezerRoot(cgroupRoot: string): string {
  const own = join(cgroupRoot, "freezer");
  return directoriesIn(own).length > 0 ? own : cgroupRoot;
}

/** Never descends into a container's cgroup, in which the guest chooses the names. */
function containerDirectories(parent: string): readonly Pick<ContainerGroup, "directory" | "machine">[] {
  return directoriesIn(parent).flatMap((name) => {
    const directory = join(parent, name);
    const machine = machineOf(name);
    if (machine !== undefined) return [{ directory, machine }];
    return partitionDirectory.test(name) ? containerDirectories(directory) : [];
  });
}

function directoriesIn(directory: string): readonly string[] {
  try {
    return readdirSync(directory, { withFileTypes: true }).flatMap((entry) =>
      entry.isDirectory() ? [entry.name] : [],
    );
  } catch (error) {
    if (isGone(error)) return [];
    throw error;
  }
}

/** Returns a cgroup and all its descendants. A container's own systemd may create those. */
function treeOf(directory: string): readonly string[] {
  return [directory, ...directoriesIn(directory).flatMap((name) => treeOf(join(directory, name)))];
}

function processesIn(directory: string): readonly number[] {
  return textOf(join(directory, "cgroup.procs")).split("\n").filter(Boolean).map(Number);
}

/** Scans up to three times, because one scan can miss a process that moves between child cgroups. */
function anyProcessOf(directory: string): number | undefined {
  let [pid] = processesIn(directory);
  for (let attempt = 0; pid === undefined && attempt < 3; attempt += 1) [pid] = treeOf(directory).flatMap(processesIn);
  return pid;
}

/** An unreadable state is reported as `freezing`: the container is not confirmed frozen, but may need a thaw. */
export function freezerState({ directory }: ContainerGroup): FreezerState {
  try {
    const first = textOf(join(directory, "freezer.state")).trim();
    if (first !== "") return first.toLowerCase() as FreezerState;
    if (/^frozen 1$/m.test(textOf(join(directory, "cgroup.events")))) return "frozen";
    return textOf(join(directory, "cgroup.freeze")).trim() === "1" ? "freezing" : "thawed";
  } catch {
    return "freezing";
  }
}

/** Asks the kernel to freeze or thaw all processes of a cgroup. File system errors propagate. */
export function setFrozen({ directory }: Pick<ContainerGroup, "directory">, frozen: boolean): void {
  const [file, value] = existsSync(join(directory, "freezer.state"))
    ? ["freezer.state", frozen ? "FROZEN" : "THAWED"]
    : ["cgroup.freeze", frozen ? "1" : "0"];
  writeFileSync(join(directory, file), value, { flag: "r+" });
}

/**
 * Sends SIGKILL to all the container's processes, including the helper. They are frozen first, so that none can fork or
 * do anything else. They are thawed afterwards, including child cgroups that the guest froze itself, because under
 * cgroup v1 a frozen process exits only then.
 * @returns false if the kernel refuses
 */
export function killContainer(group: ContainerGroup): boolean {
  try {
    setFrozen(group, true);
    const tree = treeOf(group.directory);
    for (const pid of tree.flatMap(processesIn)) kill(pid);
    for (const directory of tree.toReversed()) unlessGone(() => setFrozen({ directory }, false));
    return true;
  } catch (error) {
    return isGone(error) && !existsSync(group.directory);
  }
}

/** Sends SIGKILL to a process. Throws if the kernel refuses. */
export function kill(pid: number): void {
  // cgroup v2 lists a process of another PID namespace as 0, which would signal this process's own group.
  if (pid > 0) unlessGone(() => process.kill(pid, "SIGKILL"));
}

function unlessGone(action: () => void): void {
  try {
    action();
  } catch (error) {
    if (!isGone(error)) throw error;
  }
}

function isGone(error: unknown): boolean {
  return ["ESRCH", "ENOENT", "ENODEV"].includes((error as NodeJS.ErrnoException).code ?? "");
}

function textOf(path: string): string {
  try {
    return readUtf8(path, "state");
  } catch (error) {
    // The processes of a threaded group of cgroup v2 are listed in a group above it.
    if (isGone(error) || (error as NodeJS.ErrnoException).code === "ENOTSUP") return "";
    throw error;
  }
}
