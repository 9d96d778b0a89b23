/** Inspects the disk paths that a guest definition names. No function here blocks on guest storage or throws. */

import { randomUUID } from "node:crypto";
import { constants } from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import type { DiskFingerprint, FoundDisk } from "@berth/records/disks";
import { Batches } from "@berth/runtime/process/batches";
import type { DiskSource } from "./backend.ts";
import { type ClassifiedDisk, classifyDisk, type DiskHost, fileIdOf, locatePath, volumeAt } from "./classify.ts";
import { inactiveDevice, listVolumes } from "./lvm/volume-listing.ts";
import { readMounts } from "./mounts.ts";
import { probeName, runProbe } from "./probe-process.ts";

export interface PresentPath {
  readonly is: "present";
  readonly device?: string;
  readonly inode: string;
  readonly birthNs: bigint;
  readonly mode: number;
  readonly uid?: number;
  /** The number of hard links. */
  readonly links?: number;
  readonly bytes: number;
  readonly usedBytes: number;
  readonly modifiedNs: bigint;
  readonly changedNs: bigint;
  /** A logical volume that has no device node until it is activated. */
  readonly isInactive?: true;
}

export type PathStatus =
  | PresentPath
  | { readonly is: "missing"; readonly why?: string }
  /** The agent lacks permission, as under NFS `root_squash`. QEMU's user may still be able to open the path. */
  | { readonly is: "denied" }
  | { readonly is: "unknown"; readonly why: string };

export interface InspectedDisk extends FoundDisk {
  /** A network disk always counts as present, because only QEMU can check it. */
  readonly status: PathStatus;
}

/** Keeps the command line below the kernel's limit. */
const pathsPerProbe = 500;

const networkDisk: PresentPath = {
  is: "present",
  inode: "",
  birthNs: 0n,
  mode: 0,
  bytes: 0,
  usedBytes: 0,
  modifiedNs: 0n,
  changedNs: 0n,
};

/** Stats absolute paths in one child process per mount. An inactive logical volume counts as present. */
export async function statPaths(
  paths: readonly string[],
  host: DiskHost,
  { followLinks = true } = {},
): Promise<ReadonlyMap<string, PathStatus>> {
  const statuses = new Map<string, PathStatus>();
  const byMount = Map.groupBy(new Set(paths), (path) => mountPointOf(path, host));
  await Promise.all(
    [...byMount].map(async ([mount, all]) => {
      const isNfs = /^nfs4?$/.test(locatePath(all[0] as string, host)?.mount.type ?? "");
      const options = { followLinks, bypassesCache: isNfs };
      for (let first = 0; first < all.length; first += pathsPerProbe)
        for (const [path, status] of await statOnMount(mount, all.slice(first, first + pathsPerProbe), options))
          statuses.set(path, status);
    }),
  );
  const volumes = [...statuses].flatMap(([path, { is }]) => {
    const name = is === "missing" ? volumeAt(path, host) : undefined;
    return name === undefined ? [] : [{ path, name }];
  });
  const failure = volumes.length === 0 ? undefined : await listVolumes();
  for (const { path, name } of volumes)
    statuses.set(path, failure === undefined ? volumeStatus(inactiveDevice(name)) : { is: "unknown", why: failure });
  return statuses;
}

function volumeStatus(device: ReturnType<typeof inactiveDevice>): PathStatus {
  return typeof device === "string"
    ? { is: "missing", why: device }
    : { ...networkDisk, mode: constants.S_IFBLK, isInactive: true };
}

export function mountPointOf(path: string, host: DiskHost): string {
  return locatePath(path, host)?.mount.point ?? "/";
}

const stats = new Batches<string, ReadonlyMap<string, PathStatus>>(pathsPerProbe);

interface StatOptions {
  readonly followLinks: boolean;
  /** For up to a minute, an NFS client does not notice that another host has created, replaced or deleted a file. */
  readonly bypassesCache: boolean;
}

async function statOnMount(
  mount: string,
  paths: readonly string[],
  options: StatOptions,
): Promise<[string, PathStatus][]> {
  const statuses = await stats.join(
    `${options.followLinks} ${options.bypassesCache} ${mount}`,
    paths,
    async (take) => new Map(await statBatch(mount, take, options)),
  );
  return paths.map((path) => [path, statuses.get(path) as PathStatus]);
}

async function statBatch(
  mount: string,
  take: () => readonly string[],
  { followLinks, bypassesCache }: StatOptions,
): Promise<[string, PathStatus][]> {
  const format = "--printf=%n\\0%i %.9W %f %s %b %.9Y %.9Z %u %d %h\\n\\0";
  const flags = [...(followLinks ? ["-L"] : []), ...(bypassesCache ? ["--cached=never"] : [])];
  // The client forgets the names in a directory once it has seen that the directory has changed.
  const operands = () =>
    bypassesCache ? [...new Set([...take().flatMap((path) => directoriesAbove(path, mount)), ...take()])] : take();
  const output = await runProbe(mount, () => ["stat", ...flags, format, "--", ...operands()]);
  const paths = operands();
  if (output === undefined) return paths.map((path) => [path, { is: "unknown", why: `${mount} does not respond` }]);
  // GNU's stat has had the option since version 8.32.
  if (bypassesCache && output.stdout.length === 0 && output.stderr.includes("--cached"))
    return statBatch(mount, take, { followLinks, bypassesCache: false });
  const found = new Map<string, PathStatus>();
  for (const [, path = "", fields = ""] of String(output.stdout).matchAll(/([^\0]*)\0([^\n]*)\n\0/g))
    found.set(path, parseStat(fields));
  // stderr has one line for each failed path, in order.
  const errors = output.stderr.split("\n").map((line) => line.slice(line.lastIndexOf(": ") + 2));
  return paths.map((path) => [path, found.get(path) ?? statusOfError(errors.shift() ?? "")]);
}

/** Returns the highest directory first. */
function directoriesAbove(path: string, mount: string): string[] {
  const parent = dirname(path);
  return path === mount || parent === path ? [] : [...directoriesAbove(parent, mount), parent];
}

function parseStat(fields: string): PresentPath {
  const [inode = "", birth = "", mode = "", bytes, blocks, modified = "", changed = "", uid, device = "", links] =
    fields.split(" ");
  const nanoseconds = (seconds: string) => BigInt(seconds.replace(/(?!^-\d)\D/g, ""));
  return {
    is: "present",
    device,
    inode,
    birthNs: nanoseconds(birth),
    mode: Number.parseInt(mode, 16),
    uid: Number(uid),
    links: Number(links),
    bytes: Number(bytes),
    usedBytes: 512 * Number(blocks),
    modifiedNs: nanoseconds(modified),
    changedNs: nanoseconds(changed),
  };
}

function statusOfError(error: string): PathStatus {
  if (/^(?:No such file|Not a directory)/.test(error)) return { is: "missing" };
  return error === "Permission denied" ? { is: "denied" } : { is: "unknown", why: error || "it cannot be inspected" };
}

/** @param self this host's name, which tells local disks without another identity from those of other hosts */
export async function inspectDisks(
  sources: readonly DiskSource[],
  host: DiskHost,
  self: string,
): Promise<readonly InspectedDisk[]> {
  const resolved = sources.map((source) => (source.type === "volume" ? host.resolveVolume?.(source.place) : source));
  const pathOf = (source: DiskSource | undefined) =>
    source && ["file", "dir", "block"].includes(source.type) ? source.place : undefined;
  // An automount is triggered by a lookup inside its directory, but not by one of the directory itself.
  const directories = resolved.flatMap((source) => (source?.type === "dir" ? `${source.place}/.` : []));
  if (directories.length > 0 && host.mounts.some(({ type }) => type === "autofs")) await statPaths(directories, host);
  const statuses = await statPaths(resolved.map(pathOf).filter(isDefined), host);
  // Inspecting a path may have triggered an automount.
  const mounted = host.mounts.some(({ type }) => type === "autofs") ? { ...host, mounts: readMounts() } : host;
  return resolved.map((source, index): InspectedDisk => {
    const path = pathOf(source);
    if (source === undefined) {
      const why = `pool ${sources[index]?.place.split("/")[0]} is missing or inactive, or lacks the volume`;
      return { status: { is: "unknown", why }, shared: true, ids: [] };
    }
    const status = statuses.get(path ?? "") ?? networkDisk;
    const awaitsAcquire =
      status.is === "missing" && classifyProbed(source, status, mounted).backend.acquire !== undefined;
    return {
      status,
      ...(awaitsAcquire && { awaitsAcquire }),
      ...(path !== undefined && { path }),
      ...fingerprint(source, status, mounted, self),
    };
  });
}

/** Classifies a disk, taking the file's identity from `status` instead of touching the file. */
export function classifyProbed(source: DiskSource, status: PathStatus, host: DiskHost): ClassifiedDisk {
  const fileId = () => (status.is === "present" ? fileIdOf(status.inode, status.birthNs) : undefined);
  return classifyDisk(source, { ...host, fileId });
}

function fingerprint(
  source: DiskSource,
  status: PathStatus,
  host: DiskHost,
  self: string,
): DiskFingerprint & Pick<FoundDisk, "mount" | "device" | "stamp"> {
  const present = status.is === "present" ? status : undefined;
  const { backend, location, identity } = classifyProbed(source, status, host);
  const { file } = location;
  const { shared } = backend;
  // Fallback ids for storage whose back end provides no identity, or an identity that changes with the machine.
  const place = file && shared ? `${file.mount.type} ${file.mount.source} ${file.path}` : source.place;
  const onThisHost = file === undefined ? source.place : present && `${present.inode} ${present.birthNs}`;
  // Earlier releases know a kernel RBD device only by its path.
  const isKnownByPath = identity === undefined || location.device?.id?.startsWith("rbd ") === true;
  const fallback = shared ? (file || isKnownByPath) && place : onThisHost && `${self} ${onThisHost}`;
  return {
    shared,
    ids: [identity, fallback || undefined, ...(backend.aliases?.(location) ?? [])].filter(isDefined),
    ...(file && present && { inode: present.inode }),
    ...(file && present?.device !== undefined && { device: present.device }),
    ...(file && { mount: file.mount.point }),
    ...(present &&
      (present.mode & constants.S_IFMT) === constants.S_IFREG && {
        stamp: { bytes: present.bytes, modifiedMs: Number(present.modifiedNs / 1_000_000n) },
      }),
  };
}

/** Follows all links. Undefined if the path does not exist, or its storage does not respond. */
export async function realPath(path: string, host: DiskHost): Promise<string | undefined> {
  const output = await runProbe(mountPointOf(path, host), ["realpath", "-ez", "--", path]);
  return output?.stdout.toString().slice(0, -1) || undefined;
}

/**
 * Whether two paths on different mounts are the same entry of the same directory. A clone of a file system has the same
 * inode numbers and times, so only a file that is created beside one path and appears beside the other can show that.
 * Undefined if a path cannot be resolved, or its storage does not respond.
 */
export async function isSameEntry(one: string, other: string, host: DiskHost): Promise<boolean | undefined> {
  const [here, there] = await Promise.all([realPath(one, host), realPath(other, host)]);
  if (here === undefined || there === undefined) return undefined;
  if (basename(here) !== basename(there)) return false;
  const name = `.berth-probe-${randomUUID()}`;
  const script = 'set -C; : > "$1" || exit; [ -e "$2" ] && echo same; rm -f -- "$1"';
  const paths = [here, there].map((path) => join(dirname(path), name));
  const output = await runProbe(mountPointOf(here, host), ["sh", "-c", script, probeName, ...paths]);
  return output && output.stdout.length > 0;
}

/** qcow2 stores the backing file's name in the first cluster, directly after the header extensions. */
const headerBytes = 4096;

/**
 * Finds external snapshots: qcow2 images in the same directory that use `image` as their backing file, under any of its
 * paths, and were written later. Returns undefined if the storage does not respond.
 *
 * @param ignored files that are known not to be overlays and need not be read
 */
export async function newerOverlays(
  image: string,
  host: DiskHost,
  ignored: Pick<ReadonlySet<string>, "has">,
): Promise<readonly string[] | undefined> {
  const [mount, directory] = [mountPointOf(image, host), dirname(image)];
  const listed = await listings.join(`${mount}\0${directory}`, [], (close) => listDirectory(mount, directory, close));
  if (listed === undefined) return undefined;
  const since = listed.modified.get(basename(image));
  const files = listed.images
    .filter(({ path, modified }) => since !== undefined && modified > since && !ignored.has(path))
    .slice(0, pathsPerProbe)
    .map(({ path }) => path);
  if (files.length === 0) return [];
  // A file that has vanished yields zeros, so that the headers stay aligned.
  const script = `for file; do cat -- "$file" /dev/zero | head -c ${headerBytes}; done`;
  const headers = await runProbe(mount, ["sh", "-c", script, probeName, ...files]);
  if (headers === undefined) return undefined;
  const bases = files.map((file, index) =>
    backingPathOf(file, headers.stdout.subarray(index * headerBytes, (index + 1) * headerBytes)),
  );
  const others = bases.filter(isDefined).filter((base) => resolve(base) !== resolve(image));
  const aliases = others.length === 0 ? [] : await pathsTo(image, others, host);
  if (aliases === undefined) return undefined;
  return files.filter((_, index) => {
    const base = bases[index];
    return base !== undefined && (!others.includes(base) || aliases.includes(base));
  });
}

/** Returns the paths that lead to the file. One that does not respond although the file does is on other storage. */
async function pathsTo(file: string, paths: readonly string[], host: DiskHost): Promise<readonly string[] | undefined> {
  const statuses = await statPaths([file, ...paths], host);
  const own = statuses.get(file);
  if (own?.is !== "present") return own?.is === "unknown" ? undefined : [];
  return paths.filter((path) => {
    const other = statuses.get(path);
    return other?.is === "present" && other.device === own.device && other.inode === own.inode;
  });
}

/** Times are in the unit of find, a tenth of a nanosecond. */
interface Listing {
  readonly modified: ReadonlyMap<string, bigint>;
  /** The readable files that are large enough to be a qcow2 image. */
  readonly images: readonly { readonly path: string; readonly modified: bigint }[];
}

const listings = new Batches<never, Listing | undefined>();

async function listDirectory(mount: string, directory: string, close: () => void): Promise<Listing | undefined> {
  const mark = ["(", "-type", "f", "-size", "+8", "-readable", "-printf", "+", "-o", "-true", ")"];
  const output = await runProbe(mount, () => {
    close();
    return ["find", "-L", directory, "-mindepth", "1", "-maxdepth", "1", ...mark, "-printf", "%T@ %p\\0"];
  });
  if (output === undefined) return undefined;
  const modified = new Map<string, bigint>();
  const images = [];
  for (const [, isImage, time = "", path = ""] of String(output.stdout).matchAll(/(\+?)(-?\d+\.\d+) ([^\0]*)\0/g)) {
    const at = BigInt(time.replace(".", ""));
    modified.set(path.slice(path.lastIndexOf("/") + 1), at);
    if (isImage) images.push({ path, modified: at });
  }
  return { modified, images };
}

/** libvirt's limit on the length of a backing chain. */
const chainMax = 200;

/** Follows the headers of qcow2 images. Undefined if the first is unreadable, or if the storage does not respond. */
export async function backingChain(image: string, host: DiskHost): Promise<readonly string[] | undefined> {
  const chain: string[] = [];
  for (let path = image; chain.length < chainMax; chain.push(path)) {
    const header = await runProbe(mountPointOf(path, host), ["head", "-c", String(headerBytes), "--", path]);
    if (header === undefined || (header.stderr !== "" && path === image)) return undefined;
    const below = backingPathOf(path, header.stdout);
    if (below === undefined) break;
    path = below;
  }
  return chain;
}

function backingPathOf(image: string, header: Buffer): string | undefined {
  if (header.length < headerBytes || header.toString("latin1", 0, 4) !== "QFI\xfb") return undefined;
  const offset = Number(header.readBigUInt64BE(8));
  const name = offset === 0 ? "" : header.toString("utf8", offset, offset + header.readUInt32BE(16));
  // QEMU reaches a name with a protocol over the network, and no file has a NUL in its name.
  if (name === "" || /^[\w+]+:|\0/.test(name)) return undefined;
  return name.startsWith("/") ? name : `${dirname(image)}/${name}`;
}

function isDefined<Value>(value: Value | undefined): value is Value {
  return value !== undefined;
}
