import { existsSync } from "node:fs";
import { mkdir } from "node:fs/promises";
import { dirname } from "node:path";
import { AgentError } from "@berth/runtime/agent-error";
import { acquireFileLock, type FileLock } from "@berth/runtime/state/file-lock";
import { Checkpointer } from "./checkpointer.ts";
import { createStore, storePaths } from "./create-store.ts";
import { LevelRecordStore } from "./level-record-store.ts";
import type { RecordStore } from "./record-store.ts";
import { SpareFiles } from "./spare-files.ts";
import { type EntryChange, type StoreContents, storeSchema } from "./store-contents.ts";
import { corrupt, locked, unavailable } from "./store-failures.ts";
import { readMarker, type StoreMarker } from "./store-marker.ts";
import { levelContents, savedContents } from "./stored-contents.ts";
import { type LogReading, WriteAheadLog } from "./write-ahead-log.ts";

/** How long to wait for another process to close the store. @default 2 s: enough for an overlapping restart */
const lockWaitMs = 2_000;

export interface StoreOpening {
  readonly waitMs?: number;
  /** A tmpfs directory in which to read a copy of LevelDB while the disk is full. @default /dev/shm */
  readonly scratch?: string;
}

/**
 * Opens the store in the directory `path`, or creates one if the directory does not exist. The whole store is verified:
 * each record against its checksum, all records against the head, and the head against the write-ahead log, which also
 * supplies the commits that LevelDB lacks.
 *
 * @throws AgentError STORE_CORRUPT, STORE_SCHEMA, STORE_LOCKED, STORE_UNAVAILABLE
 */
export async function openRecordStore(path: string, options: StoreOpening = {}): Promise<RecordStore> {
  const lock = await lockStore(path, options.waitMs ?? lockWaitMs);
  const opened: { close(): Promise<void> }[] = [];
  try {
    const founded = !existsSync(path);
    if (founded) await createStore(path);
    const marker = await markerOf(path);
    const log = await openLog(path, marker);
    opened.push(log);
    const { level: directory, spares } = storePaths(path);
    const spare = await SpareFiles.open(spares, marker.diskId);
    opened.push(spare);
    const saved = await spare.read();
    const { contents, level } =
      saved === undefined
        ? await levelContents(path, marker, options.scratch ?? "/dev/shm")
        : savedContents(path, saved, marker);
    const checkpointer = new Checkpointer({ directory, level, spare });
    opened.splice(1, 1, checkpointer);
    const replay = replayOf(contents, await log.read());
    if (replay.kind === "damaged") throw corrupt(path, replay.why);
    // Checkpoint before any append: the half of the log that is written next may hold changes that LevelDB lacks.
    if (replay.changes.size > 0 || level === undefined)
      await checkpointer.checkpoint([...replay.changes.values()], contents);
    await checkpointer.reserveSpace(contents);
    return new LevelRecordStore({ path, level: checkpointer, journal: log, contents, lock, founded });
  } catch (error) {
    for (const part of opened) await part.close().catch(() => {});
    lock.release();
    throw error instanceof AgentError ? error : unavailable(path, error);
  }
}

async function lockStore(path: string, waitMs: number): Promise<FileLock> {
  try {
    await mkdir(dirname(path), { recursive: true, mode: 0o700 });
    return await acquireFileLock(`${path}.lock`, waitMs);
  } catch (cause) {
    if (!(cause instanceof AgentError)) throw unavailable(path, cause);
    throw locked(path, cause);
  }
}

async function markerOf(path: string): Promise<StoreMarker> {
  const file = storePaths(path).marker;
  const reading = await readMarker(file).catch((error: NodeJS.ErrnoException) => {
    if (error.code === "ENOENT") throw corrupt(path, `${file} is missing, so this is not a valid store`);
    throw error;
  });
  if (reading.kind === "damaged") throw corrupt(path, `${file} is damaged: its checksum does not match`);
  const { marker } = reading;
  if (marker.schema === storeSchema) return marker;
  throw new AgentError("STORE_SCHEMA", `${path} has layout ${marker.schema}, this release reads ${storeSchema}`, {
    remedy: "run the release that wrote it",
  });
}

async function openLog(path: string, marker: StoreMarker): Promise<WriteAheadLog> {
  return await WriteAheadLog.open(storePaths(path).journals, marker.diskId).catch((error: NodeJS.ErrnoException) => {
    throw error.code === "ENOENT" ? corrupt(path, `${error.path} is missing`) : error;
  });
}

type Replay =
  | { readonly kind: "replayed"; readonly changes: ReadonlyMap<string, EntryChange> }
  | { readonly kind: "damaged"; readonly why: string };

/** Replays the write-ahead log onto the contents, and returns the changes that LevelDB lacks. */
function replayOf(contents: StoreContents, reading: LogReading): Replay {
  if (reading.kind === "damaged") return reading;
  const { entries, last } = reading;
  const changes = new Map<string, EntryChange>();
  const from = contents.commit;
  // A crash can leave LevelDB ahead of the log by one unacknowledged commit.
  if (from > last + 1)
    return { kind: "damaged", why: `the store is at commit ${from}, but its write-ahead log only at ${last}` };
  for (let commit = from + 1; commit <= last; commit += 1) {
    const missing = entries.get(commit)?.changes;
    if (missing === undefined) {
      return { kind: "damaged", why: `commits ${commit} to ${last} are missing: the remaining state is outdated` };
    }
    const fault = contents.replay(commit, missing);
    if (fault !== undefined) return { kind: "damaged", why: fault };
    for (const change of missing) changes.set(change.key, change);
  }
  return { kind: "replayed", changes };
}
