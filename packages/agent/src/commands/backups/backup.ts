import { backupJobName } from "@berth/records/jobs/job";
import * as z from "zod";
import { refusal } from "../../operations/host-checks.ts";
import { hasLevel } from "../../operations/member-checks.ts";
import { name } from "../../operations/operation.ts";
import type { BackupAccess, FleetAccess } from "../fleet-access.ts";
import { commandRow, onGuest, pathField, planTask } from "../guest-command.ts";
import { guestHosts, RemoteGuest } from "../shared/remote-guest.ts";
import { recoveryKeySchema } from "./recovery-key.ts";

/** @throws AgentError REFUSED unless this host can read backups */
export async function requireBackups(fleet: FleetAccess): Promise<BackupAccess> {
  const [{ self }, { up }] = [await fleet.snapshot(), await guestHosts(fleet)];
  if (fleet.backups === undefined) throw refusal("only an agent can read backups");
  if (!up.includes(self)) throw refusal(`${self} is a witness or an observer`, "Run this on a host that runs guests.");
  return fleet.backups;
}

/** Name other backups than those in the fleet's own directory. */
export const sourceFields = {
  from: pathField.optional().describe("Another backup directory than the fleet's."),
  key: recoveryKeySchema.optional().describe("The contents of the key file. It names the fleet, and is never stored."),
};

export const backUp = commandRow({
  ...onGuest("back-up", {
    full: z.boolean().optional().describe("Begins a new chain."),
    scheduled: z.boolean().optional().describe("Retention may thin the backup, as it does those of the schedule."),
  }),
  summary: "Backs a guest up now. It yields to the guest's other jobs, starts and moves, and then begins again.",
  right: "root",
  text: ({ guest }) => `backup create ${guest}`,
  guests: ({ guest }) => [backupJobName(guest)],
  steps: () => ["back-up"],
  async plan({ guest: of, full: isFull, scheduled: isScheduled }, { fleet }) {
    (await requireBackups(fleet)).directory();
    const version = hasLevel(6, await fleet.rollout()) ? 2 : undefined;
    const guest = await RemoteGuest.find(of, fleet);
    const { plan, step } = await planTask(guest, { kind: "back-up", of, isFull, isScheduled, version });
    return { host: guest.host, sentences: plan.sentences, steps: [step] };
  },
});

export const verifyBackups = commandRow({
  request: z.strictObject({
    kind: z.literal("verify-backups"),
    guest: name.optional(),
    due: z.boolean().optional().describe("Only the backups that are new, or were last verified a week ago."),
    uuid: z
      .guid()
      .optional()
      .describe("Only the backups in this folder, so that no other one is searched for the guest."),
    ...sourceFields,
  }),
  summary: "Compares the backups of a guest, or of all, with their digests. It fails if any is damaged.",
  right: "root",
  text: ({ guest }) => `backup verify${guest === undefined ? "" : ` ${guest}`}`,
  guests: ({ guest = "" }) => [`verification/${guest}`],
  steps: () => ["verify-backups"],
  async plan({ guest: of, due: isDue, uuid, from, key }, { fleet }) {
    const { path } = (await requireBackups(fleet)).directory(from, key);
    const { self } = await fleet.snapshot();
    const { plan, step } = await planTask(new RemoteGuest(of ?? "backups", self, fleet), {
      kind: "verify-backups",
      of,
      isDue,
      uuid,
      ...((from ?? key) !== undefined && { root: path }),
    });
    return { host: self, sentences: plan.sentences, steps: [step] };
  },
});
