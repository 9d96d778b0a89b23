import { type Backup, GuestBackups } from "@berth/records/backups/catalog";
import { backupsNamed } from "@berth/records/backups/restore-rules";
import * as z from "zod";
import type { BackupItem } from "../status/items/backup-items.ts";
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
  store: Pick<BackupStore, "directory" | "guest" | "nameOf">,
  { guest, from, fleet }: BackupQuery,
): Promise<readonly BackupItem[]> {
  const directory = store.directory(from, fleet);
  const catalog = await directory.catalog();
  const byUuid = GuestBackups.byUuid(catalog);
  const identityOf = (name: string | undefined) =>
    name === undefined || fleet ? undefined : store.guest(name)?.identity;
  const lastOfEach = ({ all }: GuestBackups) =>
    all.filter((each) => each === all.find(({ series }) => series === each.series));
  const chosen =
    guest === undefined
      ? [...byUuid.values()].flatMap(lastOfEach).sort((a, b) => a.guest.localeCompare(b.guest) || a.serial - b.serial)
      : backupsNamed(catalog, { guest, identity: identityOf(guest) }).toReversed();
  return chosen.map((backup: Backup): BackupItem => {
    const backups = byUuid.get(backup.uuid) as GuestBackups;
    const [problem = null, present] = [backups.problemOf(backup), identityOf(guest ?? backup.guest)];
    const identity = present?.uuid === backup.uuid ? present : identityOf(store.nameOf(backup.uuid));
    return {
      guest: backup.guest,
      name: backup.name,
      created_at: new Date(backup.createdMs).toISOString(),
      kind: backup.parent === undefined ? "full" : "incremental",
      bytes: Object.values(backup.files).reduce((sum, { bytes }) => sum + bytes, 0),
      state: problem !== null ? "damaged" : backups.isVerified(backup) ? "verified" : "unverified",
      problem,
      of_present_guest: identity !== undefined && backups.of(identity).includes(backup),
      left_out: backup.leftOut,
      path: directory.pathOf(backup),
    };
  });
}
