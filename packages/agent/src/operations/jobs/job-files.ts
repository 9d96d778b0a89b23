import { existsSync, readdirSync } from "node:fs";
import { mkdir, open, rename, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import type { JobEntry } from "@berth/records/jobs/job-replica";
import { readJsonFile } from "../../core/json-file.ts";
import { jobsPath } from "../../store/jobs-path.ts";
import { entrySchema, type GuestJob } from "./job-schema.ts";

export function jobPath(stateDir: string, id: string): string {
  return join(jobsPath(stateDir), `${id}.json`);
}

/** A file that cannot be read is reported and skipped. The peers have copies of its job. */
export function readJobs(stateDir: string, onDamaged: (path: string) => void): JobEntry<GuestJob>[] {
  const directory = jobsPath(stateDir);
  const names = existsSync(directory) ? readdirSync(directory).filter((name) => name.endsWith(".json")) : [];
  return names.flatMap((name) => {
    const entry = readJsonFile(join(directory, name), entrySchema);
    if (entry === undefined) onDamaged(join(directory, name));
    return entry ?? [];
  });
}

/** The I/O is asynchronous, because a disk that is receiving a copy is slow to sync. */
export async function writeDurably(path: string, text: string): Promise<void> {
  const isNew = (await mkdir(dirname(path), { recursive: true, mode: 0o700 })) !== undefined;
  await writeFile(`${path}.new`, text, { mode: 0o600, flush: true });
  await rename(`${path}.new`, path);
  for (const directory of isNew ? [dirname(path), dirname(dirname(path))] : [dirname(path)]) {
    await using handle = await open(directory);
    await handle.sync();
  }
}
