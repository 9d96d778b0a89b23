/** Compares backups with their digests, and notes the result beside each, where every host finds it. */
import { formatCount } from "@berth/model";
import { type Backup, type BackupCheck, GuestBackups } from "@berth/records/backups/catalog";
import { backupsNamed } from "@berth/records/backups/restore-rules";
import { verificationMs } from "@berth/records/backups/schedule";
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
  { of, root, isDue, uuid: folder }: TaskOf<"verify-backups">,
): Promise<PlannedTask> {
  const directory = root === undefined ? deps.backups.directory() : new BackupDirectory(root);
  const uuids = folder === undefined ? await foldersOf(of, directory, deps) : [folder];
  let count = 0;
  return {
    sentences: [`${deps.home.self} reads the backups ${of === undefined ? "" : `of ${of} `}in ${directory.path}.`],
    isHarmless: true,
    async run(control) {
      const problems: string[] = [];
      for (const [index, uuid] of uuids.entries()) {
        const onProgress = (fraction: number) => control.onProgress((index + fraction) / uuids.length, "verifying");
        const verified = await verifyFolder(
          directory,
          uuid,
          { isDue, isCopy: root !== undefined },
          { ...control, onProgress },
        );
        problems.push(...verified.problems);
        count += verified.count;
      }
      const more = problems.length > 5 ? `; and ${problems.length - 5} more` : "";
      if (problems.length > 0) throw refusal(`backups are damaged: ${problems.slice(0, 5).join("; ")}${more}`);
    },
    results: () => [`No damage was found in ${formatCount(count, "backup")}.`],
  };
}

async function foldersOf(guest: string | undefined, directory: BackupDirectory, { backups }: TaskDependencies) {
  if (guest === undefined) return [...(await directory.stamps()).keys()];
  const named = backupsNamed(await backups.catalogOf(guest, directory), backups.choice(guest));
  if (named.length === 0) throw refusal(`${guest} has no backup`);
  return [...new Set(named.map(({ uuid }) => uuid))];
}

async function verifyFolder(
  directory: BackupDirectory,
  uuid: string,
  { isDue, isCopy }: { readonly isDue: boolean | undefined; readonly isCopy: boolean },
  control: Pick<TaskControl, "signal" | "onProgress">,
) {
  const isChosen = (backup: Backup) => !isDue || verificationMs(backup, Date.now()) <= Date.now();
  const backups = (await directory.catalog(uuid)).backups.filter(isChosen);
  const found = new Map<string, BackupCheck>();
  for (const [index, backup] of backups.entries()) {
    const onProgress = (fraction: number) => control.onProgress((index + fraction) / backups.length);
    try {
      // Another directory may be read-only, so the verdicts are not read back from it.
      const problem = await checkBackup(directory, backup, { ...control, onProgress }, isCopy);
      found.set(backup.name, { version: 1, atMs: Date.now(), problem });
    } catch (error) {
      // It may have expired meanwhile.
      if ((await directory.catalog(uuid)).backups.some(({ name }) => name === backup.name)) throw error;
    }
  }
  const { backups: listed, unreadable } = await directory.catalog(uuid);
  const own = new GuestBackups(listed.map((each) => ({ ...each, check: found.get(each.name) ?? each.check })));
  // Status reports older damage, which must not fail the verification of each new backup.
  const judged = own.all.filter(({ name }) => !isDue || found.has(name));
  const problems = [
    ...judged.flatMap((each) => (own.problemOf(each) ? `${each.guest} ${each.name}: ${own.problemOf(each)}` : [])),
    ...(isDue ? [] : unreadable).map((folder) => `${directory.pathOf(folder)}: its manifest cannot be read`),
  ];
  return { count: backups.length, problems };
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

/** @param onlyTables leaves the data to the checksums that the copy checks */
export async function verifyChain(
  { directory, chain }: { readonly directory: BackupDirectory; readonly chain: readonly Backup[] },
  control: Pick<TaskControl, "signal" | "onProgress">,
  onlyTables: boolean,
): Promise<void> {
  for (const [index, backup] of chain.entries()) {
    const onProgress = (fraction: number) => control.onProgress((index + fraction) / chain.length, "verifying");
    const progress = { ...control, onProgress };
    // A full verification stores its verdict, which may end an earlier one.
    const isQuick = onlyTables && backup.check?.problem === undefined && backup.disks.every(({ method }) => method);
    if (isQuick && (await new BackupImages(directory, backup).findDamage(backup, progress, true)) === undefined)
      continue;
    const problem = await checkBackup(directory, backup, progress, true);
    if (problem !== undefined)
      throw refusal(`the backup ${backup.name} is damaged: ${problem}; choose another one with --at`);
  }
}
