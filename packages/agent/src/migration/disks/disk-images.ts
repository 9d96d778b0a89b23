import { access, constants, stat, statfs } from "node:fs/promises";
import { dirname } from "node:path";
import type { Obstacle, RunningDisk } from "@berth/drivers/migration-driver";
import { AgentError } from "@berth/runtime/agent-error";
import { classifyProbed, diskHost, type PathStatus, type PresentPath, statPaths } from "@berth/storage";
import type { Image, OfferedDisk } from "../calls.ts";

/** Undefined if there is no image. @throws AgentError OPERATION_FAILED if that is unknown, as on a hung mount */
export async function imageAt(path: string): Promise<Image | undefined> {
  const entry = await probe(path, false);
  const status = entry && hasType(entry, constants.S_IFLNK) ? await probe(path, true) : entry;
  if (entry === undefined || status === undefined) return undefined;
  const type = hasType(status, constants.S_IFBLK) ? "block" : "file";
  const { identity, backend } = classifyProbed({ type, place: path, servers: [] }, status, diskHost());
  const { inode, bytes, usedBytes } = status;
  const isFile = hasType(entry, constants.S_IFREG);
  return { path, name: identity, local: !backend.shared, isFile, inode, bytes, usedBytes };
}

async function probe(path: string, followLinks: boolean): Promise<PresentPath | undefined> {
  return known(path, (await statPaths([path], diskHost(), { followLinks })).get(path));
}

/** Returns the paths that exist. @throws AgentError OPERATION_FAILED if that cannot be determined for one of them */
export async function existing(paths: readonly string[]): Promise<ReadonlySet<string>> {
  const statuses = await statPaths(paths, diskHost());
  return new Set(paths.filter((path) => known(path, statuses.get(path)) !== undefined));
}

function known(path: string, status: PathStatus | undefined): PresentPath | undefined {
  if (status?.is === "present") return status;
  if (status?.is === "missing") return undefined;
  const why = status?.is === "unknown" ? status.why : "permission denied";
  throw new AgentError("OPERATION_FAILED", `${path} cannot be inspected: ${why}`);
}

function hasType({ mode }: PresentPath, type: number): boolean {
  return (mode & constants.S_IFMT) === type;
}

/** @throws AgentError NOT_FOUND if an image was removed while the guest uses it */
export function offeredDisks(disks: readonly RunningDisk[]): Promise<OfferedDisk[]> {
  const present = async (path: string) => {
    const image = await imageAt(path);
    if (image === undefined) throw new AgentError("NOT_FOUND", `the agent cannot find ${path}, which the guest uses`);
    return image;
  };
  return Promise.all(
    disks.map(async ({ backing, ...disk }) => ({
      ...disk,
      top: await present(disk.path),
      below: await Promise.all(backing.map(present)),
    })),
  );
}

/** A raw image needs its full capacity, because QEMU writes out its zeros. */
export function copyBytes({ format, capacityBytes, top, below }: OfferedDisk): number {
  const used = [top, ...below].reduce((sum, { usedBytes }) => sum + usedBytes, 0);
  return format === "raw" ? capacityBytes : Math.min(capacityBytes, used);
}

/** Both agents must be able to rename a copied disk. */
export async function directoryObstacle(disks: readonly OfferedDisk[]): Promise<Obstacle | undefined> {
  for (const directory of disks.map(({ path }) => dirname(path))) {
    const code = await access(directory, constants.W_OK).catch((error: NodeJS.ErrnoException) => error.code);
    if (code === "ENOENT")
      return { why: `directory ${directory} does not exist`, remedy: "create it, or mount the storage" };
    if (code === undefined) continue;
    const remedy =
      code === "EROFS" ? `add ReadWritePaths=${directory} with \`systemctl edit berth-agent\`` : "make root its owner";
    return { why: `the agent cannot write to ${directory}`, remedy };
  }
  return undefined;
}

export async function spaceObstacle(disks: readonly OfferedDisk[]): Promise<Obstacle | undefined> {
  const needed = new Map<number, number>();
  for (const disk of disks) {
    const directory = dirname(disk.path);
    const [{ dev }, { bavail, bsize }] = await Promise.all([stat(directory), statfs(directory)]);
    const bytes = (needed.get(dev) ?? 0) + copyBytes(disk);
    needed.set(dev, bytes);
    const lacksMib = Math.ceil((bytes - bavail * bsize) / 2 ** 20);
    if (lacksMib > 0)
      return { why: `${directory} needs ${lacksMib} MiB more free space for its disks`, remedy: "free space there" };
  }
  return undefined;
}
