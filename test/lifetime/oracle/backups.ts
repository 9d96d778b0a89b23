/** Reads the backup directory, and compares it and Berth's lists of it with the model. */
import { existsSync, globSync, readFileSync } from "node:fs";
import { basename, dirname } from "node:path";
import { writesIn } from "./disks.ts";
import type { Backup, Model } from "./model.ts";
import type { Report } from "./oracle.ts";

export type StoredBackup = Pick<Backup, "name" | "folder" | "guestName" | "host" | "createdMs">;

/** The fields of `berth backup list -o json` that say whose a backup is. */
export interface ListedBackup {
  readonly name: string;
  readonly of_present_guest: boolean;
  readonly renamed_to?: string | undefined;
  readonly guest_id?: string | null;
}

export const manifestOf = ({ folder }: Pick<Backup, "folder">) => `${folder}/manifest.json`;

/** Returns the name of the backup on which this one is based, unless it is a full one or gone. */
export function parentOf(backup: Pick<Backup, "folder">): string | undefined {
  try {
    return JSON.parse(readFileSync(manifestOf(backup), "utf8")).parent;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw error;
  }
}

/** Returns the finished backups that the model does not know yet. */
export function newBackups(model: Model, directory: string): StoredBackup[] {
  return globSync(`${directory}/*/*/*/manifest.json`)
    .map(dirname)
    .filter((folder) => !model.backups.some((known) => known.folder === folder))
    .map((folder) => {
      const { guest, host, createdMs } = JSON.parse(readFileSync(manifestOf({ folder }), "utf8"));
      return { name: basename(folder), folder, guestName: guest, host, createdMs };
    });
}

export class BackupOracle {
  readonly #model: Model;
  readonly #report: Report;
  readonly #compared = new Set<Backup>();

  constructor(model: Model, report: Report) {
    this.#model = model;
    this.#report = report;
  }

  /** Checks that only expired backups have gone, and that each new one has what its guest would have read. */
  async check(): Promise<void> {
    const model = this.#model;
    const gone = model.backups.filter((backup) => !existsSync(manifestOf(backup)));
    for (const backup of gone.filter((each) => !model.mayExpire(each)))
      this.#report(
        "lost backup",
        `${describe(backup)} was deleted, ${backup.isAged ? "and was its last" : "too early"}`,
      );
    model.backups = model.backups.filter((backup) => !gone.includes(backup));
    for (const backup of model.backups) {
      const parent = parentOf(backup);
      const lacksBase = parent !== undefined && !existsSync(manifestOf({ folder: `${backup.folder}/../${parent}` }));
      // The retention may have deleted both meanwhile.
      if (lacksBase && existsSync(manifestOf(backup)))
        this.#report("lost backup", `${describe(backup)} lacks its base`);
    }
    for (const backup of model.backups.filter((each) => !this.#compared.has(each))) await this.#compare(backup);
  }

  async #compare(backup: Backup): Promise<void> {
    this.#compared.add(backup);
    for (const [target, saved] of backup.disks) {
      const image = `${backup.folder}/${target}.qcow2`;
      const found = existsSync(image)
        ? (await writesIn(image)).difference(this.#model.unacknowledged)
        : new Set<number>();
      const [lost, extra] = [saved.writes.difference(found), found.difference(saved.writes)];
      const subject = `${target} in ${describe(backup)}`;
      if (lost.size > 0) this.#report("lost data", `${subject} lacks the writes ${[...lost]}`);
      if (extra.size > 0) this.#report("foreign data", `${subject} should not have the writes ${[...extra]}`);
      saved.writes = found;
    }
  }
}

/** Describes where the list of the backups of one name differs from the model. */
export function misassigned(model: Model, name: string, listed: readonly ListedBackup[]): string[] {
  return model.backups.flatMap((backup) => {
    const { guest, guestName } = backup;
    const isUnsettled = (each: string) => model.busy.has(each) || model.halfDeleted.has(each);
    if ([name, guest.name].some(isUnsettled) || (model.isPresent(guest) && guest.isUnpromised)) return [];
    const item = listed.find((each) => each.name === backup.name);
    const owner = model.isPresent(guest) ? guest.name : undefined;
    if (item === undefined)
      return owner === name && !model.mayExpire(backup) ? `${describe(backup)} is not listed for ${name}` : [];
    if (guest.id !== undefined && item.guest_id !== guest.id)
      return `${describe(backup)} belongs to the guest ${guest.id}, but is listed for ${item.guest_id}`;
    const shown = item.of_present_guest ? (item.renamed_to ?? guestName) : undefined;
    const text = (holder: string | undefined) => (holder ? `the present ${holder}` : "a former guest");
    return shown === owner ? [] : `${describe(backup)} belongs to ${text(owner)}, but is listed for ${text(shown)}`;
  });
}

export function describe({ name, guestName }: StoredBackup): string {
  return `the backup ${name} of ${guestName}`;
}
