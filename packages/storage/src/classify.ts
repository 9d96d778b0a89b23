import { hash } from "node:crypto";
import { existsSync, lstatSync, readlinkSync, statSync } from "node:fs";
import type { DiskLocation, DiskSource, StorageBackend, StorageProbe } from "./backend.ts";
import { backendOf, canHang } from "./backend-table.ts";
import { type BlockDevice, readBlockDevice } from "./block-device.ts";
import { attempt, readAttribute } from "./kernel-files.ts";
import { inactiveDevice, listedGroups, listVolumes, type VolumeGroups } from "./lvm/volume-listing.ts";
import { mapperPathOf, type VolumeName, volumeNameOf } from "./lvm/volume-path.ts";
import { type Mount, type ResolvedPath, readMounts, resolvePath } from "./mounts.ts";

/** Translates `pool/volume` to the underlying file, device or network disk; undefined if the volume is unknown. */
export type VolumeResolver = (volume: string) => DiskSource | undefined;

export interface DiskHost extends StorageProbe {
  readonly mounts: readonly Mount[];
  readonly readLink: (path: string) => string | undefined;
  /** The paths that were resolved with these mounts and links. */
  readonly located?: Pick<DiskHost, "mounts" | "readLink"> & { readonly paths: Map<string, ResolvedPath | undefined> };
  readonly resolveVolume?: VolumeResolver | undefined;
  /** The latest LVM listing, which identifies inactive volumes. The object is replaced whenever the listing changes. */
  readonly volumeGroups?: VolumeGroups | undefined;
}

export interface ClassifiedDisk {
  readonly backend: StorageBackend;
  readonly location: DiskLocation;
  /** Key of the disk's resource claim, equal on all hosts that reach the disk. Undefined if there is no identity. */
  readonly identity: string | undefined;
}

/** Never throws: a disk that cannot be inspected belongs to the `unknown` back end. */
export function classifyDisk(disk: DiskSource, host: DiskHost): ClassifiedDisk {
  const classify = (location: DiskLocation) => {
    const backend = backendOf(location);
    const identity = backend.identity(location, host);
    return { backend, location, identity: identity && claimKey(identity) };
  };
  return attempt(() => classify(locate(disk, host))) ?? classify({});
}

/** The hash is truncated, because thousands of identities are sent to the voters. */
export function claimKey(identity: string): string {
  return hash("sha256", identity, "base64url").slice(0, 22);
}

function locate(disk: DiskSource, host: DiskHost): DiskLocation {
  const source = disk.type === "volume" ? host.resolveVolume?.(disk.place) : disk;
  switch (source?.type) {
    case "file":
    case "dir": {
      const file = locatePath(source.place, host);
      return file?.mount.type === "devtmpfs" ? { device: host.blockDevice(file.local) } : { file };
    }
    case "block":
      return { device: host.blockDevice(source.place) };
    case "nvme":
      return { device: { id: undefined, layers: [`/sys/bus/pci/devices/${source.place}`] } };
    case "network":
      return { network: source };
    default:
      return {};
  }
}

/** Plain files never need `acquire`. Does no I/O, and gives the same result on all hosts. */
export function mayBeAcquired({ type, place }: Pick<DiskSource, "type" | "place">): boolean {
  return (type !== "file" && type !== "dir") || place.startsWith("/dev/");
}

/** Follows symbolic links without touching a mount that can hang. */
export function locatePath(path: string, { mounts, readLink, located }: DiskHost): ResolvedPath | undefined {
  const paths = located?.mounts === mounts && located.readLink === readLink ? located.paths : undefined;
  const found = paths?.get(path) ?? resolvePath(path, mounts, readLink, canHang);
  paths?.set(path, found);
  return found;
}

/** The path's mount point, if that mount can hang. The root mount is excluded, because the agent runs from it. */
export function riskyMountOf(path: string, host: DiskHost): string | undefined {
  // A path that contains NUL never reaches a file system.
  const mount = path.includes("\0") ? undefined : locatePath(path, host)?.mount;
  return mount !== undefined && mount.point !== "/" && canHang(mount) ? mount.point : undefined;
}

/** Never touches a mount that can hang. The result caches mounts and links, so create one for each batch of disks. */
export function diskHost(resolveVolume?: VolumeResolver): DiskHost {
  const links = new Map<string, string | undefined>();
  const readLink = (path: string) => {
    if (!links.has(path)) links.set(path, linkTarget(path));
    return links.get(path);
  };
  const mounts = readMounts();
  const host: DiskHost = {
    mounts,
    located: { mounts, readLink, paths: new Map() },
    readLink,
    fileId: (path) => (riskyMountOf(path, host) === undefined ? fileId(path) : undefined),
    blockDevice: (path) =>
      riskyMountOf(path, host) === undefined ? (readBlockDevice(path) ?? listedDevice(path, host)) : undefined,
    resolveVolume,
    get volumeGroups() {
      return listedGroups();
    },
  };
  return host;
}

export function mayBeVolume({ type, place }: DiskSource): boolean {
  return type === "volume" || type === "block" || place.startsWith("/dev/");
}

export function volumeAt(path: string, host: DiskHost): VolumeName | undefined {
  return volumeNameOf(path) ?? volumeNameOf(locatePath(path, host)?.local ?? "");
}

function listedDevice(path: string, host: DiskHost): BlockDevice | undefined {
  const name = volumeAt(path, host);
  const device = name && inactiveDevice(name);
  return typeof device === "string" ? undefined : device;
}

/**
 * Refreshes the LVM listing if any disk may be an inactive volume that is not listed yet, so that `classifyDisk`
 * recognizes it.
 *
 * @param maxAgeMs a listing that started less than this long ago is reused
 */
export async function findInactiveVolumes(disks: readonly DiskSource[], host: DiskHost, maxAgeMs = 0): Promise<void> {
  const isUnlisted = (disk: DiskSource) => {
    const source = disk.type === "volume" ? host.resolveVolume?.(disk.place) : disk;
    const name = source !== undefined && mayBeVolume(source) ? volumeAt(source.place, host) : undefined;
    return name !== undefined && typeof inactiveDevice(name) === "string" && !existsSync(mapperPathOf(name));
  };
  if (disks.some(isUnlisted)) await listVolumes(maxAgeMs);
}

function linkTarget(path: string): string | undefined {
  return attempt(() => (lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink() ? readlinkSync(path) : undefined));
}

/**
 * Identifies a local file. The id includes the birth time because inodes are reused, and the machine's UUID because a
 * cloned host has the same inode and birth time.
 */
function fileId(path: string): string | undefined {
  const status = statSync(path, { throwIfNoEntry: false, bigint: true });
  return status && fileIdOf(String(status.ino), status.birthtimeNs);
}

const machineUuidPath = "/sys/class/dmi/id/product_uuid";
let machineUuid: string | undefined;

export function fileIdOf(inode: string, birthNs: bigint): string | undefined {
  if (machineUuid === undefined && existsSync(machineUuidPath)) machineUuid = readAttribute(machineUuidPath);
  return birthNs <= 0n ? undefined : `${machineUuid ?? ""} ${inode} ${birthNs}`;
}
