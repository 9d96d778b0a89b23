/** Deletes backups by an operator's command. One on which another backup is based stays. */
import { basename } from "node:path";
import { type Backup, GuestBackups } from "@berth/records/backups/catalog";
import { backupsNamed, chooseId } from "@berth/records/backups/restore-rules";
import { backupJobName } from "@berth/records/jobs/job";
import { Refusal } from "@berth/records/refusal";
import * as z from "zod";
import { requireLevel } from "../../operations/member-checks.ts";
import { commandRow, idField, onGuest, planTask } from "../guest-command.ts";
import { RemoteGuest } from "../shared/remote-guest.ts";
import { type PlannedTask, refusal, type TaskDependencies, type TaskOf } from "../shared/task-context.ts";
import { requireBackups } from "./backup.ts";

export const deleteBackups = commandRow({
  ...onGuest("delete-backups", {
    backups: z.array(z.string().max(64)).max(1_000).optional().describe("Their names."),
    id: idField.describe("Instead of `backups`: all those of the guest with this id."),
  }),
  summary: "Deletes backups of a guest. One on which another backup is based stays.",
  right: "root",
  text: ({ guest }) => `backup delete ${guest}`,
  guests: ({ guest }) => [backupJobName(guest)],
  steps: () => ["delete-backups"],
  async plan({ guest: of, backups: names = [], id }, { fleet }) {
    // @until 0.7.0: release 0.5.0 does not know this step.
    requireLevel(6, "`berth backup delete`", await fleet.rollout());
    (await requireBackups(fleet)).directory();
    const { self } = await fleet.snapshot();
    const { plan, step } = await planTask(new RemoteGuest(of, self, fleet), { kind: "delete-backups", of, names, id });
    const shown = (plan.paths ?? []).map((path) => basename(path));
    const task: TaskOf<"delete-backups"> = { kind: "delete-backups", of, names: shown, isPlanned: true };
    return { host: self, sentences: plan.sentences, steps: [{ ...step, task }] };
  },
});

export async function planBackupDeletion(deps: TaskDependencies, task: TaskOf<"delete-backups">): Promise<PlannedTask> {
  const directory = deps.backups.directory();
  const all = backupsNamed(await deps.backups.catalogOf(task.of), deps.backups.choice(task.of));
  const chosen = choose(all, task);
  const staying = all.filter((backup) => !chosen.includes(backup));
  const chains = GuestBackups.byUuid({ backups: all });
  const userOf = (backup: Backup) => staying.find((other) => chains.get(other.uuid)?.chainOf(other).includes(backup));
  const doomed = chosen.filter((backup) => userOf(backup) === undefined);
  const kept = chosen.flatMap((backup) => {
    const user = userOf(backup);
    return user === undefined ? [] : `${backup.name} is kept, because ${user.name} is based on it`;
  });
  if (doomed.length === 0 && kept.length > 0) throw refusal(kept.join("; "));
  const isLast = ({ owner }: Backup) => !all.some((other) => other.owner === owner && !doomed.includes(other));
  return {
    sentences: [
      ...doomed.map(({ name }) => `The backup ${name} is deleted for good.`),
      ...kept.map((sentence) => `${sentence}.`),
      ...(doomed.some(isLast) ? ["warning: That guest then has no backup."] : []),
    ],
    paths: doomed.map((backup) => directory.pathOf(backup)),
    isHarmless: true,
    async run(control) {
      // Newest first, so that an interruption leaves no backup without its base.
      for (const backup of doomed) {
        control.check();
        const isBase = (await directory.catalog(backup.uuid)).backups.some(({ parent }) => parent === backup.name);
        if (isBase || !(await directory.remove(backup)))
          throw refusal(`${backup.name} is kept, because a backup or a restore is using it`);
      }
    },
  };
}

function choose(all: readonly Backup[], { of, names, id, isPlanned }: TaskOf<"delete-backups">): readonly Backup[] {
  if (isPlanned) return all.filter(({ name }) => names.includes(name));
  if ((id === undefined) === (names.length === 0)) throw refusal("name either some backups or an id");
  const unknown = names.find((name) => !all.some((backup) => backup.name === name));
  if (unknown !== undefined) throw refusal(`${of} has no backup ${unknown}; see \`berth backup list\``);
  try {
    const owners = all.map(({ owner }) => owner);
    const owner = id === undefined ? undefined : chooseId(owners, id, of);
    return all.filter((backup) => (owner === undefined ? names.includes(backup.name) : backup.owner === owner));
  } catch (error) {
    throw error instanceof Refusal ? refusal(error.message) : error;
  }
}
