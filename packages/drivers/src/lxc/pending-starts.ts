/**
 * Cancels the start of a container, which cannot start paused and has no cgroup to freeze until just before it runs.
 *
 * libvirt's hook marks a start before it asks the agent, so every start that a lease has allowed is marked when that
 * lease expires. libvirt's helper binds its socket before it creates the container. Once a directory is in the socket's
 * place, the helper therefore either fails, or exists already and is killed. The hook removes mark and directory when
 * the start has ended.
 */
import { lstatSync, mkdirSync, unlinkSync } from "node:fs";
import { join } from "node:path";
import { type ContainerPaths, findContainers, groupsOf, kill, killContainer } from "./container-groups.ts";
import { childrenOf, isHelperOf } from "./container-helper.ts";
import { defaultRunDirectory, readContainerRecords } from "./container-names.ts";

/** Whether libvirt is starting the container, and the start is not barred. File system errors propagate. */
export function isStartPending(name: string, paths: ContainerPaths): boolean {
  return isStartMarked(name, paths) && entryAt(fileOf(name, "sock", paths))?.isDirectory() !== true;
}

/**
 * Makes the container's unfinished start fail, if there is one. Its processes are killed, because libvirt would wait
 * forever for a frozen helper.
 * @returns false if the start may still go on
 */
export function cancelStart(name: string, paths: ContainerPaths): boolean {
  try {
    if (!isStartMarked(name, paths)) return true;
    const socket = fileOf(name, "sock", paths);
    if (entryAt(socket)?.isDirectory() === false) unlinkSync(socket);
    mkdirSync(socket, { recursive: true });
    const helper = readContainerRecords(paths.runDirectory).find((record) => record.name === name)?.id;
    if (helper !== undefined && isHelperOf(helper, name)) for (const pid of [helper, ...childrenOf(helper)]) kill(pid);
    // The cgroups are read last, because the helper could create one until it was killed.
    const groups = groupsOf({ name, uuid: "" }, findContainers(paths).groups);
    return groups.map(killContainer).every(Boolean);
  } catch {
    return false;
  }
}

/** Whether libvirt is starting the container. File system errors propagate. */
export function isStartMarked(name: string, paths: ContainerPaths): boolean {
  return entryAt(fileOf(name, "berth1", paths)) !== undefined;
}

function fileOf(name: string, suffix: string, { runDirectory = defaultRunDirectory }: ContainerPaths): string {
  return join(runDirectory, `${name}.${suffix}`);
}

function entryAt(path: string) {
  try {
    return lstatSync(path, { throwIfNoEntry: false });
  } catch (error) {
    // The hook cannot create a name that is too long, and a process without privileges fences no containers.
    if (["ENAMETOOLONG", "EACCES"].includes((error as NodeJS.ErrnoException).code ?? "")) return undefined;
    throw error;
  }
}
