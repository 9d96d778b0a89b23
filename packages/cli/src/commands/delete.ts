import type { Command } from "commander";
import { CliError } from "../core/cli-error.ts";
import { confirmAction, confirmLoss } from "../core/confirm.ts";
import { parseGuest } from "../core/resource-name.ts";
import type { Session } from "../core/session.ts";
import { addChangeOptions } from "../guests/change-options.ts";
import { runJob } from "../guests/run-job.ts";
import type { SignOptions } from "../policy/sign.ts";

interface Options extends SignOptions {
  readonly disks?: true;
  readonly id?: string;
  readonly foreignVolumes?: true;
}

export function define(command: Command, session: Session): void {
  command
    .argument("<guest>", "guest/NAME or NAME")
    .option("--disks", "also delete the image files and Berth's volumes that only this guest uses")
    .option("--id <id>", "with --disks: those of an earlier guest of this name, as in `berth get former-guests`")
    .option("--foreign-volumes", "with --disks: also delete Ceph images that Berth has not created");
  addChangeOptions(command).action((text: string, options: Options) => deleteGuest(parseGuest(text), options, session));
}

async function deleteGuest(guest: string, options: Options, session: Session): Promise<void> {
  if (options.foreignVolumes && !options.disks) throw new CliError("USAGE", "--foreign-volumes needs --disks");
  await runJob(
    { kind: "delete", guest, id: options.id, disks: options.disks, foreign_volumes: options.foreignVolumes },
    options,
    session,
    async () => {
      if (options.dryRun !== true) await (options.disks ? confirmLoss : confirmAction)([], options, session);
    },
  );
}
