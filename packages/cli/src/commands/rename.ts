import type { Command } from "commander";
import { parseGuest } from "../core/resource-name.ts";
import type { Session } from "../core/session.ts";
import { addChangeOptions } from "../guests/change-options.ts";
import { requireGuestName } from "../guests/guest-options.ts";
import { type JobOptions, runJob } from "../guests/run-job.ts";

export function define(command: Command, session: Session): void {
  command.argument("<guest>", "guest/NAME or NAME, of a stopped guest").argument("<name>", "its new name");
  addChangeOptions(command)
    .addHelpText("after", help)
    .action((text: string, name: string, options: JobOptions) => rename(parseGuest(text), name, options, session));
}

async function rename(guest: string, name: string, options: JobOptions, session: Session): Promise<void> {
  requireGuestName(name);
  await runJob({ kind: "rename", guest, name }, options, session);
  if (!options.dryRun) session.note(`${guest} is now ${name}.`);
}

const help = `
The guest keeps its disks, snapshots, backups, firmware state and MAC addresses, and the old name is free. Its files
keep their names.
`;
