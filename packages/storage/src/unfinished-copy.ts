/**
 * A live migration copies a disk directly to its final name. A marker file next to it, made durable before the copy is
 * created, shows that the copy is incomplete. Unlike a record in the state directory, the marker cannot be lost or
 * restored separately from the copy.
 */
import { open, rm, writeFile } from "node:fs/promises";
import { basename, dirname } from "node:path";
import type { DiskSource } from "./backend.ts";
import type { DiskHost } from "./classify.ts";
import { statPaths } from "./inspect.ts";

/** Linux's NAME_MAX. A disk whose name is too long for a marker file is never copied. */
const fileNameBytesMax = 255;

export function unfinishedMarkPath(disk: string): string {
  return `${disk}.berth-unfinished`;
}

/** @param note content of the marker file, for the operator who finds it */
export async function markUnfinished(disk: string, note: string): Promise<void> {
  await writeFile(unfinishedMarkPath(disk), `${note}\n`, { flush: true });
  await syncDirectory(dirname(disk));
}

export async function unmarkUnfinished(disk: string): Promise<void> {
  await rm(unfinishedMarkPath(disk), { force: true });
  await syncDirectory(dirname(disk));
}

export async function unfinishedCopyProblem(
  sources: readonly DiskSource[],
  host: DiskHost,
): Promise<string | undefined> {
  const files = sources
    .map((source) => (source.type === "volume" ? host.resolveVolume?.(source.place) : source))
    .flatMap((source) => (source?.type === "file" ? [source.place] : []))
    .filter((file) => Buffer.byteLength(basename(unfinishedMarkPath(file))) <= fileNameBytesMax);
  const markers = await statPaths(files.map(unfinishedMarkPath), host);
  for (const file of files) {
    const marker = unfinishedMarkPath(file);
    const status = markers.get(marker);
    if (status?.is === "unknown") return `${file} cannot be inspected: ${status.why}`;
    if (status?.is === "present")
      return `${file} is an unfinished copy from a live migration, and ${marker} names the host that has the original; remove both files, or only the marker if you know that the migration completed`;
  }
  return undefined;
}

async function syncDirectory(path: string): Promise<void> {
  const directory = await open(path);
  await directory.sync().finally(() => directory.close());
}
