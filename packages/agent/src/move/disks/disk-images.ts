/** What this host's file system says of a guest's images. */
import { access, constants, lstat, stat, statfs } from "node:fs/promises";
import { dirname } from "node:path";
import type { Obstacle, RunningDisk } from "@berth/drivers/guest-mover";
import { AgentError } from "@berth/runtime/agent-error";
import { classifyDisk, diskHost } from "@berth/storage";
import type { Image, OfferedDisk } from "../move-calls.ts";

/** Undefined where nothing is there. Throws what else the file system throws. */
export async function imageAt(path: string): Promise<Image | undefined> {
  const status = await stat(path, { bigint: true }).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== "ENOENT") throw error;
  });
  if (status === undefined) return undefined;
  const type = status.isBlockDevice() ? "block" : "file";
  const { identity, backend } = classifyDisk({ type, place: path, servers: [] }, diskHost());
  const sizes = { bytes: Number(status.size), usedBytes: 512 * Number(status.blocks) };
  return {
    path,
    name: identity,
    local: !backend.shared,
    isFile: (await lstat(path)).isFile(),
    inode: `${status.ino}`,
    ...sizes,
  };
}

/** @throws AgentError NOT_FOUND where an image was removed under the guest */
export function offeredDisks(disks: readonly RunningDisk[]): Promise<OfferedDisk[]> {
  const present = async (path: string) => {
    const image = await imageAt(path);
    if (image === undefined) throw new AgentError("NOT_FOUND", `the agent does not find ${path}, which the guest uses`);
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

/** What the copy of a disk takes: QEMU writes out the zeros of a raw image. */
export function copyBytes({ format, capacityBytes, top, below }: OfferedDisk): number {
  const used = [top, ...below].reduce((sum, { usedBytes }) => sum + usedBytes, 0);
  return format === "raw" ? capacityBytes : Math.min(capacityBytes, used);
}

/** Both agents must be able to rename a disk that is copied. */
export async function folderObstacle(disks: readonly OfferedDisk[]): Promise<Obstacle | undefined> {
  for (const folder of disks.map(({ path }) => dirname(path))) {
    const code = await access(folder, constants.W_OK).catch((error: NodeJS.ErrnoException) => error.code);
    if (code === "ENOENT") return { why: `there is no folder ${folder}`, remedy: "make it, or mount the storage" };
    if (code === undefined) continue;
    const remedy =
      code === "EROFS" ? `add ReadWritePaths=${folder} with \`systemctl edit berth-agent\`` : "let root own it";
    return { why: `the agent may not write in ${folder}`, remedy };
  }
  return undefined;
}

/** Disks on one file system count together. */
export async function roomObstacle(disks: readonly OfferedDisk[]): Promise<Obstacle | undefined> {
  const needed = new Map<number, number>();
  for (const disk of disks) {
    const folder = dirname(disk.path);
    const [{ dev }, { bavail, bsize }] = await Promise.all([stat(folder), statfs(folder)]);
    const bytes = (needed.get(dev) ?? 0) + copyBytes(disk);
    needed.set(dev, bytes);
    const lacksMib = Math.ceil((bytes - bavail * bsize) / 2 ** 20);
    if (lacksMib > 0) return { why: `${folder} lacks ${lacksMib} MiB for its disks`, remedy: "make room there" };
  }
  return undefined;
}
