/**
 * While a local disk is being copied it exists on two hosts under the same name, and only one of them may ever start
 * from it. Both hosts first record that in their ledger. The commit point is the source's rename of its first disk.
 * Until the destination knows whether that happened, it starts nothing from its copy.
 */
import { existsSync, readdirSync, rmSync } from "node:fs";
import { rename, rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import { syncDirectoryAsync, writeFileAtomicallyAsync } from "@berth/runtime/state/atomic-file";
import { readUtf8 } from "@berth/runtime/state/read-file";
import { z } from "zod";
import { existing } from "./disk-images.ts";

const entrySchema = z.object({
  id: z.string(),
  guest: z.string(),
  peer: z.string(),
  at: z.iso.datetime(),
  /** `left` means that all disks have their stale names and the guest's local process has ended. */
  side: z.enum(["leaving", "left", "arriving"]),
  /**
   * At the destination: the run name that the source's release confirms. A claim whose run id starts with it proves the
   * handover.
   */
  ticket: z.string().optional(),
  /** At the destination: the author and epoch of the record whose disks are copied. */
  run: z.object({ host: z.string(), epoch: z.number() }).optional(),
  paths: z.array(z.string()),
  /** At the destination: the disks' targets, in the order of `paths`. */
  targets: z.array(z.string()).optional(),
});

/** The ledger entry for the copied disks of one migration, on one of the two hosts. Stored as JSON. */
export type DiskEntry = z.infer<typeof entrySchema>;

/** A destination that returns after this long is told that the guest stayed, and keeps its copy under another name. */
const keptMs = 90 * 86_400_000;

/** Returns the name to which a stale or unfinished disk is renamed, so that no definition refers to it. */
export function asidePath({ side, at, id }: DiskEntry, path: string): string {
  return `${path}.${side === "arriving" ? "unfinished" : "stale"}-${at.slice(0, 10)}-${id.slice(0, 6)}`;
}

/** Whether the commit point was passed. @throws AgentError OPERATION_FAILED if the storage cannot be inspected */
export async function isDecided(entry: DiskEntry): Promise<boolean> {
  return entry.side === "left" || (await existing(entry.paths.map((path) => asidePath(entry, path)))).size > 0;
}

/** Renames the entry's disks that are not renamed yet. @returns the new paths */
export async function setAside(entry: DiskEntry, onRenamed = () => {}): Promise<string[]> {
  const present = await existing(entry.paths.flatMap((path) => [path, asidePath(entry, path)]));
  const paths = entry.paths.filter((path) => present.has(path) || present.has(asidePath(entry, path)));
  for (const path of paths) {
    if (present.has(asidePath(entry, path))) continue;
    await rename(path, asidePath(entry, path));
    onRenamed();
    await syncDirectoryAsync(dirname(path));
  }
  return paths.map((path) => asidePath(entry, path));
}

/** Deletes disk copies. Use only for copies that this agent run created and that were never complete. */
export async function removeCopies(paths: readonly string[]): Promise<void> {
  for (const path of paths) {
    await rm(path, { force: true });
    await syncDirectoryAsync(dirname(path));
  }
}

/** The ledger of disk copies: one file per migration in the `moves` subdirectory of the state directory. */
export class DiskLedger {
  readonly #directory: string;
  readonly #entries = new Map<string, DiskEntry>();

  /** @throws AgentError STATE_FILE_CORRUPT */
  constructor(stateDir: string) {
    this.#directory = join(stateDir, "moves");
    const names = existsSync(this.#directory) ? readdirSync(this.#directory) : [];
    for (const name of names.filter((each) => each.endsWith(".json"))) {
      const entry = readEntry(join(this.#directory, name));
      if (entry.side === "left" && Date.now() - Date.parse(entry.at) > keptMs) rmSync(join(this.#directory, name));
      else this.#entries.set(entry.id, entry);
    }
  }

  /** The unresolved entries. An operator can resolve an entry by removing its file. */
  get open(): readonly DiskEntry[] {
    return [...this.#entries.values()].filter(({ side, id }) => side !== "left" && existsSync(this.fileOf(id)));
  }

  get(id: string): DiskEntry | undefined {
    return this.#entries.get(id);
  }

  fileOf(id: string): string {
    return join(this.#directory, `${id}.json`);
  }

  /** Writes an entry durably. The I/O is asynchronous, because a disk that is receiving a copy is slow to sync. */
  async put(entry: DiskEntry): Promise<void> {
    await writeFileAtomicallyAsync(this.fileOf(entry.id), JSON.stringify(entry));
    this.#entries.set(entry.id, entry);
  }

  async remove(id: string): Promise<void> {
    if (!this.#entries.has(id)) return;
    await rm(this.fileOf(id), { force: true });
    await syncDirectoryAsync(this.#directory);
    this.#entries.delete(id);
  }
}

function readEntry(file: string): DiskEntry {
  try {
    return entrySchema.parse(JSON.parse(readUtf8(file, "state")));
  } catch (cause) {
    const remedy = "make sure that only one host has the disks of the guest that was migrating, then remove this file";
    throw new AgentError("STATE_FILE_CORRUPT", `${file} cannot be read: ${reasonOf(cause)}`, { cause, remedy });
  }
}
