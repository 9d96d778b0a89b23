import { existsSync, readdirSync, realpathSync, statSync } from "node:fs";
import { basename, dirname } from "node:path";
import { attempt, readAttribute } from "./kernel-files.ts";
import { parseMapperName, type VolumeName } from "./lvm/volume-path.ts";

export interface BlockDevice {
  /** WWID or device-mapper UUID, which is the same on every host. */
  readonly id: string | undefined;
  /** The sysfs paths of the device and of all devices below it, which reveal the transport. Undefined if unreadable. */
  readonly layers: readonly string[] | undefined;
  /** Device node under the kernel's name for the device. An inactive volume has none. */
  readonly node?: string | undefined;
  readonly volume?: LogicalVolume | undefined;
}

export interface LogicalVolume extends VolumeName {
  readonly isActive: boolean;
  /**
   * A `stacked` volume (RAID, cache, snapshot origin) keeps its own metadata on disk, so only one host may have it
   * active. A `pooled` volume (thin, VDO, snapshot) shares that metadata with other volumes.
   */
  readonly layout: "plain" | "stacked" | "pooled";
  /** The pool or origin of a `pooled` volume. */
  readonly pool?: string | undefined;
  /** Device nodes of the volume's physical volumes, or of all those in its group while the volume is inactive. */
  readonly physical: readonly string[];
}

/** Reads only the device node and sysfs, never the data. Undefined if the path is missing or not a block device. */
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
  const wwid = readAttribute(`${disk}/device/wwid`) ?? readAttribute(`${disk}/wwid`) ?? rbdImageOf(disk);
  const mapperId = readAttribute(`${sysfsPath}/dm/uuid`)?.replace(/^mpath-/, "");
  const id = mapperId ?? (wwid && partition ? `${wwid}-part${partition}` : wwid);
  const [node, volume] = [attempt(() => nodeOf(realpathSync(sysfsPath))), attempt(() => activeVolume(sysfsPath))];
  return { id, layers: attempt(() => layersOf(sysfsPath)), node, volume };
}

/** A kernel RBD device has no WWID, and its number depends on the order of mapping. */
function rbdImageOf(disk: string): string | undefined {
  const attribute = (name: string) => readAttribute(`${disk}/device/${name}`);
  const cluster = attribute("cluster_fsid");
  return cluster && `rbd ${cluster} ${["pool", "pool_ns", "name", "current_snap"].map(attribute).join("/")}`;
}

/** sysfs writes a slash in a device's name as `!`. */
function nodeOf(sysfsPath: string): string {
  return `/dev/${basename(sysfsPath).replaceAll("!", "/")}`;
}

/** Returns the sysfs links to a device's underlying devices. The link to a vanished disk remains, dangling. */
function slavesOf(sysfsPath: string): readonly string[] {
  const directory = `${sysfsPath}/slaves`;
  return existsSync(directory) ? readdirSync(directory).map((name) => `${directory}/${name}`) : [];
}

/** The UUID is `LVM-`, 32 characters each for group and volume, and a suffix for LVM's internal devices. */
function activeVolume(sysfsPath: string): LogicalVolume | undefined {
  const uuidOf = (path: string) => readAttribute(`${path}/dm/uuid`) ?? "";
  const [, prefix] = /^(LVM-[^-]{32})[^-]{32}$/.exec(uuidOf(sysfsPath)) ?? [];
  const name = prefix && parseMapperName(readAttribute(`${sysfsPath}/dm/name`) ?? "");
  if (!name) return undefined;
  const isInternal = (path: string) => uuidOf(path).startsWith(prefix);
  const below = (path: string): string[] =>
    slavesOf(path).flatMap((each) => [each, ...(isInternal(each) ? below(each) : [])]);
  const devices = below(sysfsPath);
  const internal = devices.filter(isInternal).map(uuidOf);
  const isPooled = internal.some((uuid) => /-(?:tpool|vpool|cow)$/.test(uuid));
  const layout = isPooled ? "pooled" : internal.length > 0 ? "stacked" : "plain";
  const physical = [...new Set(devices.filter((each) => !isInternal(each)).map(nodeOf))];
  const shared = devices.find((each) => isInternal(each) && /-(?:tpool|vpool|real)$/.test(uuidOf(each)));
  const pool = shared && parseMapperName(readAttribute(`${shared}/dm/name`)?.replace(/-\w+$/, "") ?? "")?.name;
  return { ...name, isActive: true, layout, physical, ...(isPooled && { pool }) };
}

function layersOf(sysfsPath: string): readonly string[] {
  const directory = realpathSync(sysfsPath);
  const disk = existsSync(`${directory}/partition`) ? dirname(directory) : directory;
  const slaves = slavesOf(disk);
  // A multipath device's remaining paths still reveal its transport, so vanished paths are skipped.
  const present = slaves.filter((slave) => existsSync(slave));
  const isMultipath = readAttribute(`${disk}/dm/uuid`)?.startsWith("mpath-") === true && present.length > 0;
  return [disk, ...(isMultipath ? present : slaves).flatMap(layersOf), ...nvmeControllers(dirname(disk))];
}

/** With native multipath a namespace belongs to a virtual subsystem, and only its controllers show the transport. */
function nvmeControllers(subsystem: string): readonly string[] {
  if (!/\/nvme-subsys\d+$/.test(subsystem)) return [];
  const controllers = readdirSync(subsystem).filter((name) => /^nvme\d+$/.test(name));
  return controllers.map((name) => realpathSync(`${subsystem}/${name}`));
}
