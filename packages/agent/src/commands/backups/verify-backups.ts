/** Compares backups with their digests, and notes the result beside each, where every host finds it. */
import { type Backup, type BackupCheck, GuestBackups } from "@berth/records/backups/catalog";
import { backupsNamed } from "@berth/records/backups/restore-rules";
import { BackupDirectory, BackupImages } from "@berth/storage/backups";
import {
  type PlannedTask,
  refusal,
  type TaskControl,
  type TaskDependencies,
  type TaskOf,
} from "../shared/task-context.ts";

export async function verifyBackups(
  deps: TaskDependencies,
  { of, root }: TaskOf<"verify-backups">,
): Promise<PlannedTask> {
  const directory = root === undefined ? deps.backups.directory() : new BackupDirectory(root);
  const select = async () => {
    const catalog = await deps.backups.catalog(directory);
    const named = of && backupsNamed(catalog, deps.backups.choice(of));
    const isSelected = ({ uuid }: { uuid: string }) => !named || named.some((each) => each.uuid === uuid);
    return { backups: catalog.backups.filter(isSelected), unreadable: catalog.unreadable.filter(isSelected) };
  };
  const { backups } = await select();
  if (of !== undefined && backups.length === 0) throw refusal(`${of} has no backup`);
  const counted = `${backups.length} ${backups.length === 1 ? "backup" : "backups"}`;
  return {
    sentences: [`${deps.home.self} reads ${counted} in ${directory.path}.`],
    isHarmless: true,
    async run(control) {
      const found = new Map<string, BackupCheck>();
      for (const [index, backup] of backups.entries()) {
        const onProgress = (fraction: number) => control.onProgress((index + fraction) / backups.length, "verifying");
        try {
          // Another directory may be read-only, so the verdicts are not read back from it.
          const problem = await checkBackup(directory, backup, { ...control, onProgress }, root !== undefined);
          found.set(directory.pathOf(backup), { version: 1, atMs: Date.now(), problem });
        } catch (error) {
          // It may have expired meanwhile.
          if ((await directory.catalog(backup.uuid)).backups.some(({ name }) => name === backup.name)) throw error;
        }
      }
      const { backups: listed, unreadable } = await select();
      const checked = listed.map((each) => ({ ...each, check: found.get(directory.pathOf(each)) ?? each.check }));
      const problems = [
        ...[...GuestBackups.byUuid({ backups: checked }).values()].flatMap((own) =>
          own.all.flatMap((each) => (own.problemOf(each) ? `${each.guest} ${each.name}: ${own.problemOf(each)}` : [])),
        ),
        ...unreadable.map((folder) => `${directory.pathOf(folder)}: its manifest cannot be read`),
      ];
      const more = problems.length > 5 ? `; and ${problems.length - 5} more` : "";
      if (problems.length > 0) throw refusal(`backups are damaged: ${problems.slice(0, 5).join("; ")}${more}`);
    },
    results: () => [`No damage was found in ${counted}.`],
  };
}

/** @param mayBeReadOnly the result need not be stored @returns the damage of the backup's own files */
export async function checkBackup(
  directory: BackupDirectory,
  backup: Backup,
  control: Pick<TaskControl, "signal" | "onProgress">,
  mayBeReadOnly = false,
): Promise<string | undefined> {
  const problem = await new BackupImages(directory, backup).findDamage(backup, control);
  await directory.writeCheck(backup, { version: 1, atMs: Date.now(), problem }).catch((error: unknown) => {
    if (!mayBeReadOnly) throw error;
  });
  return problem;
}
