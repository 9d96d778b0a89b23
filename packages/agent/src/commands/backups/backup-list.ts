import { type Backup, GuestBackups, type GuestIdentity } from "@berth/records/backups/catalog";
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
  store: Pick<BackupStore, "directory" | "guest" | "nameOf">,
  { guest, from, fleet }: BackupQuery,
): Promise<readonly BackupItem[]> {
  const directory = store.directory(from, fleet);
  const catalog = await directory.catalog();
  const byUuid = GuestBackups.byUuid(catalog);
  const identities = new Map<string, GuestIdentity | undefined>();
  const identityOf = (name: string | undefined) => {
    if (name === undefined || fleet) return undefined;
    if (!identities.has(name)) identities.set(name, store.guest(name)?.identity);
    return identities.get(name);
  };
  const holders = new Map<string, string | undefined>();
  const holderOf = (uuid: string) => {
    if (!holders.has(uuid)) holders.set(uuid, store.nameOf(uuid));
    return holders.get(uuid);
  };
  const lastOfEach = ([uuid, backups]: [string, GuestBackups]) =>
    backups.byOwner(identityOf(holderOf(uuid))).flatMap(([last]) => last ?? []);
  const chosen =
    guest === undefined
      ? [...byUuid].flatMap(lastOfEach).sort((a, b) => a.guest.localeCompare(b.guest) || a.serial - b.serial)
      : backupsNamed(catalog, { guest, identity: identityOf(guest) }).toReversed();
  return chosen.map((backup: Backup): BackupItem => {
    const backups = byUuid.get(backup.uuid) as GuestBackups;
    const [problem = null, named] = [backups.problemOf(backup), guest ?? backup.guest];
    const holder = identityOf(named)?.uuid === backup.uuid ? named : holderOf(backup.uuid);
    const identity = identityOf(holder);
    const isPresent = identity !== undefined && backups.isOf(identity, backup);
    return {
      guest: backup.guest,
      name: backup.name,
      created_at: new Date(backup.createdMs).toISOString(),
      kind: backup.parent === undefined ? "full" : "incremental",
      bytes: Object.values(backup.files).reduce((sum, { bytes }) => sum + bytes, 0),
      state: problem !== null ? "damaged" : backups.isVerified(backup) ? "verified" : "unverified",
      problem,
      of_present_guest: isPresent,
      ...(isPresent && holder !== backup.guest && { renamed_to: holder }),
      left_out: backup.leftOut,
      path: directory.pathOf(backup),
    };
  });
}
