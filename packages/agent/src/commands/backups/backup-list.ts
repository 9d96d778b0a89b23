import { type Backup, type Catalog, GuestBackups } from "@berth/records/backups/catalog";
import { backupsNamed } from "@berth/records/backups/restore-rules";
import type { BackupDirectory } from "@berth/storage/backups";
import * as z from "zod";
import type { BackupItem } from "../../status/items/backup-items.ts";
import type { BackupStore } from "./backup-store.ts";
import { choiceSchema, chosenBackup } from "./chosen-backup.ts";
import { recoveryKeySchema } from "./recovery-key.ts";

export const backupQuerySchema = z.strictObject({
  guest: z.string().max(256).optional().describe("Without it, only the last backup of each guest is listed."),
  from: z.string().startsWith("/").max(1_024).optional().describe("Another backup directory than the fleet's."),
  fleet: recoveryKeySchema.pick({ fleet: true, foundingKey: true }).optional().describe("As in its key file."),
  chosen: choiceSchema.optional().describe("With `guest`: lists only the backup that a restore would use."),
});

export type BackupQuery = z.infer<typeof backupQuerySchema>;

/** Oldest first. */
export async function listBackups(
  store: Pick<BackupStore, "directory" | "catalogs" | "catalogOf" | "choice" | "coverage" | "isOwnKey">,
  { guest, from, fleet, chosen }: BackupQuery,
): Promise<readonly BackupItem[]> {
  const directory = store.directory(from, fleet);
  const holders = new Map(fleet ? [] : store.coverage().map(({ guest: name, id }) => [id, name]));
  if (guest !== undefined && chosen !== undefined) {
    const { backup, catalog } = await chosenBackup(store, { ...chosen, guest, from, key: fleet });
    return itemsOf([backup], catalog, holders, directory);
  }
  if (guest !== undefined) {
    const catalog = await store.catalogOf(guest, directory);
    const named = backupsNamed(catalog, fleet ? { guest } : store.choice(guest));
    return itemsOf(named.toReversed(), catalog, holders, directory);
  }
  const items: BackupItem[] = [];
  for await (const catalog of store.catalogs(directory)) {
    const last = new GuestBackups(catalog.backups).byOwner().flatMap(([newest]) => newest ?? []);
    items.push(...itemsOf(last.toReversed(), catalog, holders, directory));
  }
  return items.sort((a, b) => a.guest.localeCompare(b.guest) || a.created_at.localeCompare(b.created_at));
}

/** @param holders the present guests by id */
function itemsOf(
  chosen: readonly Backup[],
  catalog: Catalog,
  holders: ReadonlyMap<string | null, string>,
  directory: BackupDirectory,
): BackupItem[] {
  const byUuid = GuestBackups.byUuid(catalog);
  return chosen.map((backup): BackupItem => {
    const backups = byUuid.get(backup.uuid) as GuestBackups;
    const [problem = null, holder] = [backups.problemOf(backup), backup.owner ? holders.get(backup.owner) : undefined];
    const isPresent = holder !== undefined;
    return {
      guest: backup.guest,
      name: backup.name,
      created_at: new Date(backup.createdMs).toISOString(),
      kind: backup.parent === undefined ? "full" : "incremental",
      bytes: Object.values(backup.files).reduce((sum, { bytes }) => sum + bytes, 0),
      state:
        problem !== null
          ? "damaged"
          : backup.isSuspect
            ? "suspect"
            : backups.isVerified(backup)
              ? "verified"
              : "unverified",
      problem,
      guest_id: backup.owner ?? null,
      in_doubt: !backup.owner,
      of_present_guest: isPresent,
      ...(isPresent && holder !== backup.guest && { renamed_to: holder }),
      left_out: backup.leftOut,
      path: directory.pathOf(backup),
    };
  });
}
