import { statfs } from "node:fs/promises";
import { formatSize } from "@berth/model/units";

export interface DiskSpace {
  readonly freeBytes: number;
  readonly totalBytes: number;
  /** Free inodes; undefined if the file system does not count them. */
  readonly freeFiles: number | undefined;
}

/** With `low` there is still time to react. With `full`, other programs can no longer write. */
export type SpaceVerdict = "enough" | "low" | "full";

const mebibyte = 1_048_576;
/** Upper bound on the low-space threshold, which is otherwise 5% of the disk. */
const lowMax = 512 * mebibyte;
const fullBytes = mebibyte;
const lowFiles = 1_000;

export async function readDiskSpace(directory: string): Promise<DiskSpace> {
  const { bavail, blocks, bsize, ffree, files } = await statfs(directory);
  return { freeBytes: bavail * bsize, totalBytes: blocks * bsize, freeFiles: files === 0 ? undefined : ffree };
}

export function verdictOf({ freeBytes, totalBytes, freeFiles = lowFiles }: DiskSpace): SpaceVerdict {
  if (freeBytes < fullBytes || freeFiles === 0) return "full";
  return freeBytes < Math.min(lowMax, totalBytes / 20) || freeFiles < lowFiles ? "low" : "enough";
}

export function spaceProblem(directory: string, space: DiskSpace): string | undefined {
  const verdict = verdictOf(space);
  if (verdict === "enough") return undefined;
  const { freeBytes, totalBytes, freeFiles } = space;
  const isOfFiles = freeFiles !== undefined && freeFiles < lowFiles;
  const left = isOfFiles
    ? `${freeFiles} more files can be created`
    : `${inMebibytes(freeBytes)} of ${inMebibytes(totalBytes)} are free`;
  const where = `where Berth keeps its state (${directory})`;
  if (verdict === "low") return `the disk is nearly full ${where}: ${left}; free space there`;
  return `the disk is full ${where}: ${left}. Guests keep running, and Berth is using its limited reserve: free space there`;
}

function inMebibytes(bytes: number): string {
  return formatSize(bytes, { unitMin: "MiB", unitMax: "MiB", round: Math.floor });
}
