/** How much room is left under Berth's own state, and when a person has to know. */
import { statfs } from "node:fs/promises";

/** What is left of a file system. */
export interface DiskSpace {
  readonly freeBytes: number;
  readonly totalBytes: number;
  /** Files that can still be made; undefined where the file system does not count them. */
  readonly freeFiles: number | undefined;
}

/** `low`: something fills the disk, and there is time left. `full`: other programs cannot write any more. */
export type SpaceVerdict = "enough" | "low" | "full";

const mebibyte = 1_048_576;
/** Low is less than a twentieth of the disk, but never more than this. @default 512 MiB */
const lowMost = 512 * mebibyte;
/** Full is less than this. @default 1 MiB */
const fullBytes = mebibyte;
/** Files. @default 1,000 for low; without any the disk is full */
const lowFiles = 1_000;

/** Looks at the file system that has `folder`. Rejects with what the file system throws. */
export async function readDiskSpace(folder: string): Promise<DiskSpace> {
  const { bavail, blocks, bsize, ffree, files } = await statfs(folder);
  return { freeBytes: bavail * bsize, totalBytes: blocks * bsize, freeFiles: files === 0 ? undefined : ffree };
}

/** @returns whether that is enough */
export function verdictOf({ freeBytes, totalBytes, freeFiles = lowFiles }: DiskSpace): SpaceVerdict {
  if (freeBytes < fullBytes || freeFiles === 0) return "full";
  return freeBytes < Math.min(lowMost, totalBytes / 20) || freeFiles < lowFiles ? "low" : "enough";
}

/** What a person should know and do; undefined while there is enough. */
export function spaceProblem(folder: string, room: DiskSpace): string | undefined {
  const verdict = verdictOf(room);
  if (verdict === "enough") return undefined;
  const { freeBytes, totalBytes, freeFiles } = room;
  const isOfFiles = freeFiles !== undefined && freeFiles < lowFiles;
  const left = isOfFiles
    ? `${freeFiles} more files can be made`
    : `${inMebibytes(freeBytes)} of ${inMebibytes(totalBytes)} are free`;
  const where = `where Berth keeps its state (${folder})`;
  if (verdict === "low") return `the disk is nearly full ${where}: ${left}; make room there`;
  return `the disk is full ${where}: ${left}. Guests run on, and Berth writes into room that it kept, which does not last for ever: make room there`;
}

function inMebibytes(bytes: number): string {
  return `${Math.floor(bytes / mebibyte)} MiB`;
}
