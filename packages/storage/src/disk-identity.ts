/**
 * A name for a disk that is the same on every host that reaches it, and another one for every other disk.
 *
 * What a server gives is named by server and path, pool and image, or target and unit; a block device by the id that it carries in itself; a local
 * file by machine, inode and birth: hosts in containers of one machine may have the same. A disk without such a name is its host's own.
 */
import { hash } from "node:crypto";
import { existsSync, readdirSync, readFileSync, realpathSync, statSync } from "node:fs";
import type { GuestDisk } from "@berth/domain-xml";
import { isClusterDevice, isShared, type Mount, type PathPlace, placeOfPath, readLink } from "./mounts.ts";

/** What storage can promise of its own when a host is cut off (docs/storage.md). */
export type StorageKind =
  /** Only this host has it. */
  | "local"
  /** QEMU itself is the client: its connections end with it. */
  | "qemu-client"
  /** The server revokes what a host that is gone had open. */
  | "nfs4"
  | "nfs3"
  | "rbd"
  /** The kernel is the client, and sends on after a kill. */
  | "kernel-client";

/** One disk, as this host finds it. */
export interface DiskIdentity {
  /** The same on all hosts; undefined where no other host can have the disk, or where nothing tells. */
  readonly name: string | undefined;
  readonly kind: StorageKind;
}

/** What is asked of the host. */
export interface DiskHost {
  readonly mounts: readonly Mount[];
  /** What a link says; undefined for anything else. @default asked each time */
  readonly linkOf?: (path: string) => string | undefined;
  /** Inode and birth of a local file; undefined where it is not there. */
  readonly fileId: (path: string) => string | undefined;
  /** The id that a block device carries in itself. */
  readonly deviceId: (path: string) => string | undefined;
  /** A block device that is plugged into this very host. */
  readonly isLocalDevice: (path: string) => boolean;
}

/** Finds out what a disk is on this host. */
export function diskIdentity(disk: GuestDisk, host: DiskHost): DiskIdentity {
  switch (disk.type) {
    case "file":
    case "dir":
      return fileIdentity(disk.place, host);
    case "block":
      return deviceIdentity(disk.place, host);
    case "network":
      return networkIdentity(disk);
    default:
      // Where a pool lies is known to libvirt only.
      return { name: undefined, kind: "local" };
  }
}

function fileIdentity(path: string, host: DiskHost): DiskIdentity {
  const place = placeOfPath(path, host.mounts, host.linkOf);
  if (place === undefined) return { name: undefined, kind: "local" };
  if (isShared(place.mount)) return { name: sharedName(place, host), kind: kindOfMount(place.mount) };
  if (place.mount.type === "devtmpfs") return deviceIdentity(place.local, host);
  const id = host.fileId(place.local);
  return { name: id === undefined ? undefined : named(`file ${id}`), kind: "local" };
}

function sharedName({ mount, path }: PathPlace, host: DiskHost): string | undefined {
  // Mounted when it is first used: what will be there is not known yet.
  if (mount.type === "autofs") return undefined;
  const source = isClusterDevice(mount) ? host.deviceId(mount.source) : mount.source.toLowerCase();
  // `server:/export` and `server:/` with a path below it are one place.
  return source === undefined ? undefined : named(`${source.replace(/\/+$/, "")}${path}`);
}

function kindOfMount({ type }: Mount): StorageKind {
  if (type === "nfs4") return "nfs4";
  return type === "nfs" ? "nfs3" : "kernel-client";
}

function deviceIdentity(path: string, host: DiskHost): DiskIdentity {
  const id = host.deviceId(path);
  const kind = host.isLocalDevice(path) ? "local" : "kernel-client";
  return { name: id === undefined ? undefined : named(`device ${id}`), kind };
}

function networkIdentity({ protocol = "", place, servers }: GuestDisk): DiskIdentity {
  const kind = protocol === "rbd" ? "rbd" : "qemu-client";
  if (servers.some((server) => server.startsWith("/"))) return { name: undefined, kind };
  // These names are whole without a server, of which each guest may name another one.
  if (/^(?:rbd|iscsi|gluster|sheepdog)$/.test(protocol)) return { name: named(`${protocol} ${place}`), kind };
  if (protocol === "nfs") return { name: named(`${servers[0]}:${place}`), kind };
  return { name: named(`${protocol} ${servers[0] ?? ""} ${place}`), kind };
}

/** Short, for thousands of them travel: 22 characters of a digest. */
function named(text: string): string {
  return hash("sha256", text, "base64url").slice(0, 22);
}

/** The real host. */
export function diskHost(mounts: readonly Mount[]): DiskHost {
  // Thousands of disks lie in a few folders.
  const links = new Map<string, string | undefined>();
  const linkOf = (path: string) => {
    if (!links.has(path)) links.set(path, readLink(path));
    return links.get(path);
  };
  return { mounts, linkOf, fileId, deviceId, isLocalDevice };
}

function fileId(path: string): string | undefined {
  const status = statSync(path, { throwIfNoEntry: false, bigint: true });
  // Without a birth an inode may be that of another file. A host that was copied has files of one inode and one birth, but on another machine.
  if (status === undefined || status.birthtimeNs <= 0n) return undefined;
  const machine = textOf("/sys/class/dmi/id/product_uuid") ?? "";
  return `${machine} ${status.ino} ${status.birthtimeNs}`;
}

/** Where the kernel speaks of a block device. */
function deviceFolder(path: string): string | undefined {
  const device = statSync(path, { throwIfNoEntry: false });
  if (device === undefined || !device.isBlockDevice()) return undefined;
  const [major, minor] = [device.rdev >> 8, (device.rdev & 0xff) | ((device.rdev >> 12) & 0xfff00)];
  return `/sys/dev/block/${major & 0xfff}:${minor}`;
}

/** One that is not there, such as a volume that is active elsewhere, counts as shared. */
function isLocalDevice(path: string): boolean {
  const folder = deviceFolder(path);
  return folder !== undefined && isPluggedIn(folder, 0);
}

/** iSCSI and Fibre Channel show in the device's path, and what lies on other devices is where those are. */
function isPluggedIn(folder: string, depth: number): boolean {
  try {
    const real = realpathSync(folder);
    const below = existsSync(`${real}/slaves`) ? readdirSync(`${real}/slaves`) : [];
    if (below.length > 0 && depth < 8) return below.every((name) => isPluggedIn(`${real}/slaves/${name}`, depth + 1));
    return !/\/session\d|\/rport-|nvme-fabrics|\/(?:rbd|nbd|drbd)\d/.test(real);
  } catch {
    return false;
  }
}

function deviceId(path: string): string | undefined {
  const folder = deviceFolder(path);
  if (folder === undefined) return undefined;
  const mapped = textOf(`${folder}/dm/uuid`);
  if (mapped !== undefined) return mapped.replace(/^mpath-/, "");
  const part = textOf(`${folder}/partition`);
  const whole = part === undefined ? folder : `${folder}/..`;
  const id = textOf(`${whole}/device/wwid`) ?? textOf(`${whole}/wwid`);
  return id === undefined ? undefined : `${id}${part === undefined ? "" : `-part${part}`}`;
}

function textOf(path: string): string | undefined {
  try {
    return readFileSync(path, "utf8").trim() || undefined;
  } catch {
    return undefined;
  }
}
