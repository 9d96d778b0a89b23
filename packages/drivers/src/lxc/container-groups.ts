/**
 * Containers as the kernel has them: the control group of each, with all of its processes. libvirt's pid file names a helper that may
 * die and leave the container running, and libvirt's word on the state is wrong for one that was frozen past it. The group is the fact.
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
  /** libvirt's pid and status files of containers. @default "/run/libvirt/lxc" */
  readonly runDirectory?: string | undefined;
}

/** The control group that libvirt made for a container, with at least one process in it. */
export interface ContainerGroup {
  readonly folder: string;
  /** `lxc-ID-NAME`. */
  readonly machine: string;
  /** Undefined once libvirt has forgotten the container, as it does when the helper dies. */
  readonly owner: NamedContainer | undefined;
  /** One of its processes. */
  readonly pid: number;
}

export interface Containers {
  readonly groups: readonly ContainerGroup[];
  readonly records: readonly ContainerRecord[];
}

/** `freezing`: asked to stop, and some process of it has not yet. */
export type FreezerState = "thawed" | "freezing" | "frozen";

/** Groups in which libvirt makes those of guests: partitions, and slices of systemd. */
const partitionDirectory = /^(?:machine|system|user)$|\.partition$|\.slice$/;

/**
 * All containers of libvirt on this machine; a handful of directories are read where there are none.
 * @throws AgentError OPERATION_FAILED if anything cannot be read, since a container that is left out counts as off
 */
export function findContainers({ cgroupRoot = "/sys/fs/cgroup", runDirectory }: ContainerPaths = {}): Containers {
  try {
    const found = containerDirectories(freezerRoot(cgroupRoot));
    const records = readContainerRecords(runDirectory);
    const groups = found.flatMap(({ folder: directory, machine }) => {
      const owner = records.find(({ id, name }) => machineName(id, name) === machine);
      const pid = anyProcessOf(directory);
      return pid === undefined ? [] : [{ folder: directory, machine, owner, pid }];
    });
    return { groups, records };
  } catch (cause) {
    throw new AgentError("OPERATION_FAILED", `the containers of this host cannot be listed: ${reasonOf(cause)}`, {
      cause,
    });
  }
}

/** The groups that are this guest's, and those without an owner whose name could stand for it. */
export function groupsOf(named: NamedContainer, groups: readonly ContainerGroup[]): readonly ContainerGroup[] {
  return groups.filter(({ owner, machine }) =>
    owner === undefined ? fitsMachine(named.name, machine) : isSameContainer(owner, named),
  );
}

/** On a host with the first version of control groups, the freezer is a tree of its own. */
function freezerRoot(cgroupRoot: string): string {
  const own = join(cgroupRoot, "freezer");
  return directoriesIn(own).length > 0 ? own : cgroupRoot;
}

/** Never looks inside a container's group, where the guest chooses the names. */
function containerDirectories(parent: string): readonly Pick<ContainerGroup, "folder" | "machine">[] {
  return directoriesIn(parent).flatMap((name) => {
    const directory = join(parent, name);
    const machine = machineOf(name);
    if (machine !== undefined) return [{ folder: directory, machine }];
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

/** The group and all groups in it: a container may have its own systemd. */
function treeOf(directory: string): readonly string[] {
  return [directory, ...directoriesIn(directory).flatMap((name) => treeOf(join(directory, name)))];
}

function processesIn(directory: string): readonly number[] {
  return textOf(join(directory, "cgroup.procs")).split("\n").filter(Boolean).map(Number);
}

/** A process that moves between sub-groups can be missed by one pass over them. */
function anyProcessOf(directory: string): number | undefined {
  let [pid] = processesIn(directory);
  for (let pass = 0; pid === undefined && pass < 3; pass += 1) [pid] = treeOf(directory).flatMap(processesIn);
  return pid;
}

/** A state that cannot be read is `freezing`: neither confirmed stopped nor known to need no thaw. */
export function freezerState({ folder: directory }: ContainerGroup): FreezerState {
  try {
    const first = textOf(join(directory, "freezer.state")).trim();
    if (first !== "") return first.toLowerCase() as FreezerState;
    if (/^frozen 1$/m.test(textOf(join(directory, "cgroup.events")))) return "frozen";
    return textOf(join(directory, "cgroup.freeze")).trim() === "1" ? "freezing" : "thawed";
  } catch {
    return "freezing";
  }
}

/** Asks the kernel to stop all of its processes, or to let them go on. Throws what the file system throws. */
export function setFrozen({ folder: directory }: Pick<ContainerGroup, "folder">, frozen: boolean): void {
  const [file, word] = existsSync(join(directory, "freezer.state"))
    ? ["freezer.state", frozen ? "FROZEN" : "THAWED"]
    : ["cgroup.freeze", frozen ? "1" : "0"];
  writeFileSync(join(directory, file), word, { flag: "r+" });
}

/**
 * SIGKILL to all of its processes, the helper among them. They are frozen first, so that none can start another one or do anything
 * more, and thawed afterwards: under cgroup v1 a frozen process ends only then, also in a sub-group that the guest froze itself.
 * @returns false where the kernel refuses
 */
export function killContainer(group: ContainerGroup): boolean {
  try {
    setFrozen(group, true);
    const tree = treeOf(group.folder);
    for (const pid of tree.flatMap(processesIn)) kill(pid);
    for (const directory of tree.toReversed()) unlessGone(() => setFrozen({ folder: directory }, false));
    return true;
  } catch (error) {
    return isGone(error) && !existsSync(group.folder);
  }
}

/** Throws if the kernel refuses. */
export function kill(pid: number): void {
  // cgroup v2 lists a process of another pid namespace as 0, which would signal our own process group.
  if (pid > 0) unlessGone(() => process.kill(pid, "SIGKILL"));
}

function unlessGone(act: () => void): void {
  try {
    act();
  } catch (error) {
    if (!isGone(error)) throw error;
  }
}

/** The process, or the whole group, has ended meanwhile. */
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
