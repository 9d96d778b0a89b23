/**
 * Containers as the kernel has them: the control group of each, with all of its processes. libvirt's pid file names a helper that may
 * die and leave the container running, and libvirt's word on the state is wrong for one that was frozen past it. The group is the fact.
 */
import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { readOrUndefined } from "@berth/runtime/state/read-text";

/** The control group that libvirt made for a container, with at least one process in it. */
export interface ContainerGroup {
  readonly folder: string;
  readonly name: string;
  /** Empty where only the helper is left to tell whose group it is. */
  readonly uuid: string;
  /** First process of the container; the helper where that has ended. */
  readonly pid: number;
}

/** `freezing`: asked to stop, and some process of it has not yet. */
export type FreezerState = "thawed" | "freezing" | "frozen";

export const cgroupRootDefault = "/sys/fs/cgroup";

/** A container's group, as systemd names it and as libvirt does without systemd. */
const containerFolder = /^machine-lxc.*\.scope$|\.libvirt-lxc$/;
/** Groups in which libvirt makes those of guests: partitions, and slices of systemd. */
const partitionFolder = /^machine$|\.partition$|\.slice$/;

/** All containers of libvirt on this machine; a handful of folders are read where there are none. */
export function findContainers(cgroupRoot: string = cgroupRootDefault): readonly ContainerGroup[] {
  return containerFolders(freezerRoot(cgroupRoot)).flatMap((folder) => identify(folder) ?? []);
}

/** On a host with the first version of control groups, the freezer is a tree of its own. */
function freezerRoot(cgroupRoot: string): string {
  const own = join(cgroupRoot, "freezer");
  return foldersIn(own).length > 0 ? own : cgroupRoot;
}

function containerFolders(folder: string): readonly string[] {
  return foldersIn(folder).flatMap((name) => {
    const path = join(folder, name);
    if (containerFolder.test(name)) return [path];
    return partitionFolder.test(name) ? containerFolders(path) : [];
  });
}

function foldersIn(folder: string): readonly string[] {
  try {
    return readdirSync(folder, { withFileTypes: true }).flatMap((entry) => (entry.isDirectory() ? [entry.name] : []));
  } catch {
    return [];
  }
}

/** libvirt tells a container's first process whose it is, and every process that it starts inherits that. */
function identify(folder: string): ContainerGroup | undefined {
  let helper: ContainerGroup | undefined;
  for (const pid of processesOf(folder)) {
    const uuid = /(?:^|\0)LIBVIRT_LXC_UUID=([^\0]*)/.exec(textOf(`/proc/${pid}/environ`))?.[1];
    const name = /(?:^|\0)LIBVIRT_LXC_NAME=([^\0]*)/.exec(textOf(`/proc/${pid}/environ`))?.[1];
    if (uuid !== undefined && name !== undefined) return { folder, name, uuid: uuid.toLowerCase(), pid };
    const named = helperOf(pid);
    if (named !== undefined) helper = { folder, name: named, uuid: "", pid };
  }
  return helper;
}

/** The name of the container whose helper this process is. */
export function helperOf(pid: number): string | undefined {
  const words = textOf(`/proc/${pid}/cmdline`).split("\0");
  return words[0]?.endsWith("/libvirt_lxc") === true ? words[words.indexOf("--name") + 1] : undefined;
}

/** Those of the group and of all groups in it: a container may have its own systemd. */
function processesOf(folder: string): readonly number[] {
  const own = textOf(join(folder, "cgroup.procs")).split("\n").filter(Boolean).map(Number);
  return [...own, ...foldersIn(folder).flatMap((name) => processesOf(join(folder, name)))];
}

export function freezerState({ folder }: ContainerGroup): FreezerState {
  const first = textOf(join(folder, "freezer.state")).trim();
  if (first !== "") return first.toLowerCase() as FreezerState;
  if (/^frozen 1$/m.test(textOf(join(folder, "cgroup.events")))) return "frozen";
  return textOf(join(folder, "cgroup.freeze")).trim() === "1" ? "freezing" : "thawed";
}

/** Asks the kernel to stop all of its processes, or to let them go on. Throws what the file system throws. */
export function setFrozen({ folder }: ContainerGroup, frozen: boolean): void {
  const isFirst = textOf(join(folder, "freezer.state")) !== "";
  const [file, word] = isFirst
    ? ["freezer.state", frozen ? "FROZEN" : "THAWED"]
    : ["cgroup.freeze", frozen ? "1" : "0"];
  writeFileSync(join(folder, file), word, { flag: "r+" });
}

/**
 * SIGKILL to all of its processes, the helper among them. They are frozen first, so that none can start another one or do anything
 * more, and let go afterwards: a frozen process ends only then. @returns false where the kernel refuses
 */
export function killContainer(group: ContainerGroup): boolean {
  try {
    setFrozen(group, true);
    for (const pid of processesOf(group.folder)) kill(pid);
    setFrozen(group, false);
    return true;
  } catch (error) {
    return isGone(error);
  }
}

function kill(pid: number): void {
  try {
    process.kill(pid, "SIGKILL");
  } catch (error) {
    if (!isGone(error)) throw error;
  }
}

/** The process, or the whole group, has ended meanwhile. */
function isGone(error: unknown): boolean {
  return ["ESRCH", "ENOENT", "ENODEV"].includes((error as NodeJS.ErrnoException).code ?? "");
}

function textOf(path: string): string {
  return readOrUndefined(path) ?? "";
}
