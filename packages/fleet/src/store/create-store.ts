import { randomUUID } from "node:crypto";
import { mkdir, rename, rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import { syncDirectoryAsync } from "@berth/runtime/state/atomic-file";
import { Level } from "level";
import { encodeHead, headKey, StoreContents, storeSchema } from "./store-contents.ts";
import { writeMarker } from "./store-marker.ts";
import { WriteAheadLog } from "./write-ahead-log.ts";

export function storePaths(path: string): {
  readonly marker: string;
  /** The two identical copies of the write-ahead log. */
  readonly journals: readonly string[];
  readonly level: string;
  /** The spare files, which hold all records while the disk is full. */
  readonly spares: readonly string[];
} {
  return {
    marker: join(path, "store.marker"),
    journals: [join(path, "journal.a"), join(path, "journal.b")],
    level: join(path, "level"),
    spares: [join(path, "spare.a"), join(path, "spare.b")],
  };
}

/**
 * Builds the store in a temporary directory, so that a crash leaves no partial store. The caller holds the store's
 * lock. LevelDB and file system errors propagate.
 */
export async function createStore(path: string): Promise<void> {
  const draft = `${path}.founding`;
  await rm(draft, { recursive: true, force: true });
  await mkdir(draft, { mode: 0o700 });
  const diskId = randomUUID();
  const paths = storePaths(draft);
  const level = new Level<string, string>(paths.level, { errorIfExists: true, compression: false });
  await level.open();
  const head = new StoreContents({ diskId, commit: 0 }).head();
  await level.put(headKey, encodeHead(head), { sync: true });
  await level.close();
  await WriteAheadLog.create(paths.journals);
  await writeMarker(paths.marker, { schema: storeSchema, diskId });
  await syncDirectoryAsync(draft);
  await rename(draft, path);
  await syncDirectoryAsync(dirname(path));
}
