/** Inspects open files through procfs, never touching the files themselves, because their storage may hang. */
import { readdirSync, readlinkSync } from "node:fs";
import type { DiskLocation } from "./backend.ts";
import { backendOf } from "./backend-table.ts";
import { readBlockDevice } from "./block-device.ts";
import { attempt, readAttribute } from "./kernel-files.ts";
import { type Mount, mountOf, readMounts } from "./mounts.ts";

export interface OpenFile {
  readonly fd: string;
  readonly target: string;
}

/** Returns an empty list if the process has exited. */
export function openFiles(pid: number): readonly OpenFile[] {
  return (attempt(() => readdirSync(`/proc/${pid}/fd`)) ?? []).flatMap((fd) => {
    const target = attempt(() => readlinkSync(`/proc/${pid}/fd/${fd}`));
    return target === undefined ? [] : [{ fd, target }];
  });
}

/** Whether writes to these files can reach shared storage after a kill. Undefined if the process has exited. */
export function writesOutliveProcess(pid: number, files: readonly OpenFile[]): boolean | undefined {
  return locateFiles(pid, files)?.some(({ location }) => backendOf(location).writesOutliveQemu);
}

/** Returns where each file or device is stored, or undefined if the process has exited. */
export function locateFiles(
  pid: number,
  files: readonly OpenFile[],
): readonly { readonly file: OpenFile; readonly location: DiskLocation }[] | undefined {
  const mounts = attempt(() => readMounts(pid)) ?? [];
  if (mounts.length === 0) return undefined;
  return files
    .filter(({ target }) => target.startsWith("/") && !target.startsWith("/memfd:"))
    .map((file) => ({ file, location: attempt(() => locate(pid, file, mounts)) ?? {} }));
}

/** False if the access mode is unknown. */
export function isReadOnly(pid: number, { fd }: OpenFile): boolean {
  return /^flags:\s*\d*[04]$/m.test(readAttribute(`/proc/${pid}/fdinfo/${fd}`) ?? "");
}

/** Whether the process uses a replicated device, and no storage on which a write could arrive after a kill. */
export function isOnReplica(pid: number): boolean {
  const backends = (locateFiles(pid, openFiles(pid)) ?? []).map(({ location }) => backendOf(location));
  return (
    backends.some(({ replication }) => replication) && !backends.some(({ writesOutliveQemu }) => writesOutliveQemu)
  );
}

export interface WritableFile {
  /** The descriptor's path in procfs. */
  readonly path: string;
  readonly isLocked: boolean;
  /** Identifies the file's mount if other hosts may share it. */
  readonly remoteMount: string | undefined;
}

export function writableFiles(pid: number): readonly WritableFile[] {
  const mounts = attempt(() => readMounts(pid)) ?? [];
  return openFiles(pid).flatMap((file) => {
    if (!file.target.startsWith("/") || file.target.startsWith("/memfd:")) return [];
    const info = readAttribute(`/proc/${pid}/fdinfo/${file.fd}`) ?? "";
    // The access mode is in the two lowest bits of the octal flags.
    if (!/^flags:\s*\d*[1256]$/m.test(info)) return [];
    const location = attempt(() => locate(pid, file, mounts)) ?? {};
    if (location.device !== undefined) return [];
    const { type = "", source = "", point = file.target } = location.file?.mount ?? {};
    const remoteMount = backendOf(location).shared ? `${type} ${source} ${point}` : undefined;
    // QEMU takes OFD locks, but an NFSv4 client can list them as POSIX locks (seen on Linux 6.1).
    const isLocked = /^lock:.* (?:OFDLCK|POSIX) /m.test(info);
    return [{ path: `/proc/${pid}/fd/${file.fd}`, isLocked, remoteMount }];
  });
}

function locate(pid: number, { fd, target }: OpenFile, mounts: readonly Mount[]): DiskLocation {
  const mountId = /^mnt_id:\s*(\d+)/m.exec(readAttribute(`/proc/${pid}/fdinfo/${fd}`) ?? "")?.[1];
  // A descriptor that libvirtd passed in has the mount ID of another namespace.
  const mount = mounts.find(({ id }) => id === mountId) ?? mountOf(target, mounts);
  // Device nodes are in memory, so this stat cannot hang.
  const isInMemory = mount?.id === mountId ? /^(?:dev)?tmpfs$/.test(mount?.type ?? "") : target.startsWith("/dev/");
  const device = isInMemory ? readBlockDevice(`/proc/${pid}/fd/${fd}`) : undefined;
  return device === undefined ? { file: mount && { mount, path: target, local: target } } : { device };
}
