/** The sizes that a guest's image files had while it ran, against which a start recognizes an incomplete copy. */
import { fileName } from "@berth/model";
import type { FileStamp } from "./disks.ts";
import type { RecordedSize } from "./record-extension.ts";
import type { StateRecord } from "./state-record.ts";

/** The formats whose files can be checked. Those of other formats become shorter when they are compacted. */
export type ImageFormat = RecordedSize["format"];

export interface ImageFile {
  readonly path: string;
  readonly inode?: string | undefined;
  readonly stamp: FileStamp;
  readonly format: ImageFormat;
}

/** What the structures inside an image file show. */
export interface ImageLayout {
  readonly is: "read";
  readonly virtualBytes: number;
  /** The backing file that a qcow2 header names. */
  readonly backing?: { readonly path: string; readonly format: string | undefined };
  /** The external file that has the data of a qcow2 image. QEMU keeps it as long as the disk. */
  readonly dataFile?: string;
  /**
   * Set if a qcow2 table refers to something beyond the end of the file. `mayBeUnsynced` says that QEMU can leave such
   * a table without losing a write that it has acknowledged.
   */
  readonly shortfall?: { readonly neededBytes: number; readonly mayBeUnsynced: boolean };
  /** The file's writer has stopped midway, as an interrupted `qemu-img convert` does, and sometimes a killed QEMU. */
  readonly isUnfinished?: true;
}

/** `unreadable`: the agent may not read the file, or it does not have the stated format. QEMU then has to judge it. */
export type ImageReading =
  | ImageLayout
  | { readonly is: "unreadable" }
  | { readonly is: "unknown"; readonly why: string };

export function checkedFormat(format: string | undefined): ImageFormat | undefined {
  if (format === "luks") return "raw";
  return format === "raw" || format === "qcow2" ? format : undefined;
}

/** Returns the recorded size of an image. A disk keeps its size when its file gets another directory. */
export function recordedSize(
  record: Pick<StateRecord, "disks" | "extension"> | undefined,
  place: string,
  target?: string,
): RecordedSize | undefined {
  const sizes = record?.extension?.sizes;
  const moved = () =>
    record?.disks.find((disk) => disk.target === target && fileName(disk.source.place) === fileName(place));
  return sizes && (sizes[place] ?? sizes[moved()?.source.place ?? ""]);
}

/**
 * Whether something other than the guest has written the file. A guest only makes its files longer, and does not
 * touch them once it is stopped. A qcow2 file that has kept its length counts as the guest's, even if it is a copy.
 */
export function isRewritten({ format, fileBytes, stoppedMs }: RecordedSize, { bytes, modifiedMs }: FileStamp): boolean {
  if (stoppedMs === undefined) return bytes < fileBytes;
  return bytes !== fileBytes || (format === "raw" && modifiedMs !== stoppedMs);
}
