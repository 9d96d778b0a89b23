import { existsSync, readdirSync, realpathSync, statSync } from "node:fs";
import { dirname } from "node:path";
import { attempt, readAttribute } from "./kernel-files.ts";

export interface BlockDevice {
  /** WWID or device-mapper UUID: the same on every host. */
  readonly id: string | undefined;
  /** The sysfs paths of the device and of all that it is built on. They show the transport. Undefined if unreadable. */
  readonly layers: readonly string[] | undefined;
}

/** Undefined if the path is missing or no block device. Reads the device node and sysfs, never the device. */
export function readBlockDevice(path: string): BlockDevice | undefined {
  const node = statSync(path, { throwIfNoEntry: false });
  if (node === undefined || !node.isBlockDevice()) return undefined;
  // The encoding of glibc's major() and minor().
  const [major, minor] = [(node.rdev >> 8) & 0xfff, (node.rdev & 0xff) | ((node.rdev >> 12) & 0xfff00)];
  return describeBlockDevice(`/sys/dev/block/${major}:${minor}`);
}

export function describeBlockDevice(sysfsPath: string): BlockDevice {
  const partition = readAttribute(`${sysfsPath}/partition`);
  const disk = partition === undefined ? sysfsPath : `${sysfsPath}/..`;
  const wwid = readAttribute(`${disk}/device/wwid`) ?? readAttribute(`${disk}/wwid`);
  const mapperId = readAttribute(`${sysfsPath}/dm/uuid`)?.replace(/^mpath-/, "");
  const id = mapperId ?? (wwid && partition ? `${wwid}-part${partition}` : wwid);
  return { id, layers: attempt(() => layersOf(sysfsPath)) };
}

function layersOf(sysfsPath: string): readonly string[] {
  const directory = realpathSync(sysfsPath);
  const disk = existsSync(`${directory}/partition`) ? dirname(directory) : directory;
  const slaves = existsSync(`${disk}/slaves`) ? readdirSync(`${disk}/slaves`) : [];
  return [disk, ...slaves.flatMap((name) => layersOf(`${disk}/slaves/${name}`)), ...nvmeControllers(dirname(disk))];
}

/** With native multipath a namespace belongs to a virtual subsystem, and only its controllers show the transport. */
function nvmeControllers(subsystem: string): readonly string[] {
  if (!/\/nvme-subsys\d+$/.test(subsystem)) return [];
  const controllers = readdirSync(subsystem).filter((name) => /^nvme\d+$/.test(name));
  return controllers.map((name) => realpathSync(`${subsystem}/${name}`));
}
