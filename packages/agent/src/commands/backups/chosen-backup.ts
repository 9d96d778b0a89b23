/** The options by which a restore, a test and a search for files choose one backup of a guest. */
import { guestWord } from "@berth/model";
import { chooseBackup } from "@berth/records/backups/restore-rules";
import { Refusal } from "@berth/records/refusal";
import * as z from "zod";
import { refusal } from "../../operations/host-checks.ts";
import type { BackupAccess } from "../fleet-access.ts";
import { idField } from "../guest-command.ts";
import type { RecoveryKey } from "./recovery-key.ts";

export const choiceSchema = z.strictObject({
  at: z.iso
    .datetime({ offset: true })
    .optional()
    .describe("The last backup up to the end of this minute, second or fraction is used."),
  backup: z.string().max(64).optional().describe("The name of one backup."),
  id: idField,
  force: z.boolean().optional().describe("Accepts a backup that is suspect."),
});

export type Choice = z.infer<typeof choiceSchema>;

interface Request extends Choice {
  readonly guest: string;
  readonly from?: string | undefined;
  readonly key?: Pick<RecoveryKey, "fleet" | "foundingKey"> | undefined;
}

/** @throws AgentError REFUSED */
export async function chosenBackup(
  backups: Pick<BackupAccess, "directory" | "catalogOf" | "choice" | "isOwnKey">,
  { guest, from, key, at, backup: name, id, force: acceptsSuspect }: Request,
) {
  const [directory, isForeign] = [backups.directory(from, key), key !== undefined && !backups.isOwnKey(key)];
  const catalog = await backups.catalogOf(guest, directory);
  const known = isForeign ? { guest } : backups.choice(guest);
  try {
    const chosen = chooseBackup(catalog, { ...known, id, acceptsSuspect, name, atMs: at ? endOf(at) : undefined });
    const { uuid, name: folder, guest: of, createdMs } = chosen.backup;
    const sentence = `The backup ${folder} of ${of} was made at ${new Date(createdMs).toISOString()}.`;
    return { ...chosen, catalog, directory, isForeign, sentence, source: { root: directory.path, uuid, name: folder } };
  } catch (error) {
    if (!(error instanceof Refusal)) throw error;
    throw refusal(error.message, `See \`berth backup list ${guestWord(guest)}\`.`);
  }
}

export type ChosenBackup = Awaited<ReturnType<typeof chosenBackup>>;

/** A time includes the whole of its last unit. */
function endOf(time: string): number {
  const [, seconds, fraction = ""] = /T\d\d:\d\d(:\d\d)?(?:\.(\d+))?/.exec(time) ?? [];
  return Date.parse(time) + (seconds === undefined ? 60_000 : 10 ** Math.max(0, 3 - fraction.length)) - 1;
}
