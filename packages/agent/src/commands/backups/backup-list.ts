import { type Backup, GuestBackups } from "@berth/records/backups/catalog";
import { backupsNamed } from "@berth/records/backups/restore-rules";
import * as z from "zod";
import type { BackupItem } from "../../status/items/backup-items.ts";
import type { BackupStore } from "./backup-store.ts";
import { recoveryKeySchema } from "./recovery-key.ts";

export const backupQuerySchema = z.strictObject({
  guest: z.string().max(256).optional().describe("Without it, only the last backup of each guest is listed."),
  from: z.string().startsWith("/").max(1_024).optional().describe("Another backup directory than the fleet's."),
  fleet: recoveryKeySchema.pick({ fleet: true, foundingKey: true }).optional().describe("As in its key file."),
});

export type BackupQuery = z.infer<typeof backupQuerySchema>;

/** Oldest first. */
export async function listBackups(
  store: Pick<BackupStore, "directory" | "catalog" | "choice" | "coverage">,
  { guest, from, fleet }: BackupQuery,
): Promise<readonly BackupItem[]> {
  const directory = store.directory(from, fleet);
  const catalog = await store.catalog(directory);
  const byUuid = GuestBackups.byUuid(catalog);
  const holders = new Map(fleet ? [] : store.coverage().map(({ guest: name, id }) => [id, name]));
  const chosen =
    guest === undefined
      ? [...byUuid.values()]
          .flatMap((backups) => backups.byOwner().flatMap(([last]) => last ?? []))
          .sort((a, b) => a.guest.localeCompare(b.guest) || a.serial - b.serial)
      : backupsNamed(catalog, fleet ? { guest } : store.choice(guest)).toReversed();
  return chosen.map((backup: Backup): BackupItem => {
    const backups = byUuid.get(backup.uuid) as GuestBackups;
    const [problem = null, holder] = [backups.problemOf(backup), backup.owner ? holders.get(backup.owner) : undefined];
    const isPresent = holder !== undefined;
    return {
      guest: backup.guest,
      name: backup.name,
      created_at: new Date(backup.createdMs).toISOString(),
      kind: backup.parent === undefined ? "full" : "incremental",
      bytes: Object.values(backup.files).reduce((sum, { bytes }) => sum + bytes, 0),
      state: problem !== null ? "damaged" : backups.isVerified(backup) ? "verified" : "unverified",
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
