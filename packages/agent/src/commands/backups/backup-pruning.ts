/** Deletes what has expired in one UUID's folder, and stores the owners that were inferred there. */
import type { Catalog } from "@berth/records/backups/catalog";
import { type BackupDates, expiredFolders } from "@berth/records/backups/retention";
import { backupJobName } from "@berth/records/jobs/job";
import type { BackupPlan } from "@berth/runtime/config/backup-plan";
import type { TaskDependencies } from "../shared/task-context.ts";
import { knownGuest, promisedGuests } from "./guest-identity.ts";

/** @returns whether the folder has changed */
export async function prune(
  deps: TaskDependencies,
  uuid: string,
  catalog: Catalog,
  plan: BackupPlan,
  dates: BackupDates,
): Promise<boolean> {
  const { backups } = deps;
  const isAssigning =
    catalog.backups.some(({ isOwnerInferred }) => isOwnerInferred) && !awaitsRecord(deps, uuid, catalog);
  if (isAssigning) await backups.directory().writeOwners(uuid, catalog.backups);
  const isInUse = () =>
    backups
      .openJobs()
      .some(
        ({ guests, steps }) =>
          guests.includes(backupJobName(backups.nameOf(uuid) ?? "")) ||
          steps.some(({ task }) => task?.source?.uuid === uuid),
      );
  const expired = expiredFolders(catalog, plan, Date.now(), dates);
  // The folders that follow one which stays may be its bases.
  for (const folder of expired) if (isInUse() || !(await backups.directory().remove(folder))) break;
  return isAssigning || expired.length > 0;
}

/** A guest without a record may get one with its next backup or start, or from a peer, and keeps its claim until then. */
function awaitsRecord(deps: TaskDependencies, uuid: string, { backups }: Catalog): boolean {
  return [...promisedGuests(deps).values()].some((promise) => {
    const guest = knownGuest(deps, promise);
    return !guest?.isRecorded && (guest?.uuid === uuid || backups.some((backup) => backup.guest === promise.name));
  });
}
