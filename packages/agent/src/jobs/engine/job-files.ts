import { existsSync, readdirSync } from "node:fs";
import { rename } from "node:fs/promises";
import { join } from "node:path";
import { jobsPath } from "@berth/fleet/store/jobs-path";
import type { JobEntry } from "@berth/records/jobs/job-replica";
import type { VoterRecord } from "@berth/records/jobs/job-voter";
import { writeFileAtomicallyAsync } from "@berth/runtime/state/atomic-file";
import { readJsonFile } from "../../core/json-file.ts";
import { entrySchema, type GuestJob, voterRecordSchema } from "./job-schema.ts";

export function jobPath(stateDir: string, id: string): string {
  return join(jobsPath(stateDir), `${id}.json`);
}

/** A file that cannot be read is reported and skipped. */
export function readJobs(stateDir: string, onDamaged: (path: string) => void): JobEntry<GuestJob>[] {
  const directory = jobsPath(stateDir);
  const names = existsSync(directory) ? readdirSync(directory).filter((name) => name.endsWith(".json")) : [];
  return names.flatMap((name) => {
    const entry = readJsonFile(join(directory, name), entrySchema);
    if (entry === undefined) onDamaged(join(directory, name));
    return entry ?? [];
  });
}

/** The jobs and the voter's record, as the agent finds them at its start. */
export interface JobFiles {
  readonly entries: readonly JobEntry<GuestJob>[];
  readonly voter: VoterRecord;
  /** Resolves once `voter` is on disk. No job is written before, because it could replace a damaged file. */
  ready(): Promise<void>;
  writeVoter(record: VoterRecord): Promise<void>;
}

/** A file that cannot be read is reported and set aside. The voter then counts again once it has the peers' copies. */
export function openJobFiles(stateDir: string, first: () => VoterRecord, onDamaged: (path: string) => void): JobFiles {
  const voterPath = join(jobsPath(stateDir), "voter");
  const damaged: string[] = [];
  const entries = readJobs(stateDir, (path) => damaged.push(path));
  const stored = readJsonFile(voterPath, voterRecordSchema);
  if (stored === undefined && existsSync(voterPath)) damaged.push(voterPath);
  const voter: VoterRecord = damaged.length > 0 ? { version: 1, hasLostJobs: true } : (stored ?? first());
  for (const path of damaged) onDamaged(path);
  const settle = async () => {
    if (voter !== stored) await writeFileAtomicallyAsync(voterPath, JSON.stringify(voter));
    for (const path of damaged.splice(0)) if (path !== voterPath) await rename(path, `${path}.damaged`);
  };
  let settled: Promise<void> | undefined;
  // After a failure, as on a full disk, the next write tries again.
  const ready = () =>
    (settled ??= settle().catch((error: unknown) => {
      settled = undefined;
      throw error;
    }));
  ready().catch(() => {});
  const writeVoter = (record: VoterRecord) =>
    ready().then(() => writeFileAtomicallyAsync(voterPath, JSON.stringify(record)));
  return { entries, voter, ready, writeVoter };
}
