import { backupPeriodMs, tagValues } from "@berth/policy";
import { dayMs } from "@berth/records/backups/schedule";

/** Returns how often a guest is backed up. */
export function periodOf({ meta }: { readonly meta: readonly string[] }): number {
  return backupPeriodMs(tagValues(meta, "berth_backup_every").at(-1) ?? "") ?? dayMs;
}
