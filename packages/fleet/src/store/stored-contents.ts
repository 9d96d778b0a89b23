/** Reads and verifies a store's records from LevelDB or the spare files, before the write-ahead log is replayed. */
import { cp, mkdtemp, rm } from "node:fs/promises";
import { join } from "node:path";
import { isNoSpace } from "@berth/runtime/state/no-space";
import { Level } from "level";
import { levelMemory } from "./checkpointer.ts";
import { storePaths } from "./create-store.ts";
import type { SavedRecords } from "./spare-files.ts";
import { decodeHead, headKey, StoreContents, type StoreHead } from "./store-contents.ts";
import { corrupt, levelFailure } from "./store-failures.ts";
import type { StoreMarker } from "./store-marker.ts";

export interface StoredContents {
  readonly contents: StoreContents;
  readonly level: Level<string, string> | undefined;
}

/** @throws AgentError STORE_CORRUPT */
export function savedContents(path: string, saved: SavedRecords, { diskId }: StoreMarker): StoredContents {
  const contents = new StoreContents({ diskId, commit: saved.commit });
  for (const [key, value] of saved.entries) {
    const fault = contents.restore(key, value);
    if (fault !== undefined) throw corrupt(path, fault);
  }
  return { contents, level: undefined };
}

/**
 * Loads the records from LevelDB. Opening LevelDB writes to disk, so on a full disk a temporary copy is read instead.
 *
 * @param scratch a directory on a different file system from the store, preferably a tmpfs
 * @throws AgentError STORE_CORRUPT, STORE_LOCKED, STORE_UNAVAILABLE
 */
export async function levelContents(path: string, marker: StoreMarker, scratch: string): Promise<StoredContents> {
  const directory = storePaths(path).level;
  let level: Level<string, string>;
  try {
    level = await openLevel(path, directory);
  } catch (error) {
    if (!isNoSpace(error)) throw error;
    return { contents: await copiedContents(path, marker, scratch), level: undefined };
  }
  try {
    return { contents: await readContents(path, level, marker), level };
  } catch (error) {
    await level.close().catch(() => {});
    throw error;
  }
}

async function copiedContents(path: string, marker: StoreMarker, scratch: string): Promise<StoreContents> {
  const copy = await mkdtemp(join(scratch, "berth-store-"));
  try {
    await cp(storePaths(path).level, copy, { recursive: true });
    const level = await openLevel(path, copy);
    try {
      return await readContents(path, level, marker);
    } finally {
      await level.close();
    }
  } finally {
    await rm(copy, { recursive: true, force: true });
  }
}

async function openLevel(path: string, directory: string): Promise<Level<string, string>> {
  // By default LevelDB would create an empty database if its directory is missing.
  const level = new Level<string, string>(directory, { createIfMissing: false, compression: false, ...levelMemory });
  try {
    await level.open();
    return level;
  } catch (error) {
    throw levelFailure(path, error);
  }
}

async function readContents(path: string, level: Level<string, string>, marker: StoreMarker): Promise<StoreContents> {
  const entries = await level
    .iterator()
    .all()
    .catch((error: unknown) => {
      throw levelFailure(path, error);
    });
  const headText = entries.find(([key]) => key === headKey)?.[1];
  if (headText === undefined) throw corrupt(path, "its header is missing");
  const head = decodeHead(headText);
  if (head === undefined) throw corrupt(path, "its header is damaged: the checksum does not match");
  if (head.diskId !== marker.diskId) throw corrupt(path, "its marker and its records belong to different stores");
  const contents = new StoreContents({ diskId: marker.diskId, commit: head.commit });
  for (const [key, value] of entries) {
    const fault = key === headKey ? undefined : contents.restore(key, value);
    if (fault !== undefined) throw corrupt(path, fault);
  }
  const fault = differenceOf(head, contents.head());
  if (fault !== undefined) throw corrupt(path, fault);
  return contents;
}

function differenceOf(expected: StoreHead, found: StoreHead): string | undefined {
  if (expected.records !== found.records)
    return `${expected.records} records were written, but only ${found.records} remain`;
  if (expected.digest !== found.digest) return "a record is older than the last one written under its key";
  return undefined;
}
