import type { Command } from "commander";
import { confirmAction, confirmLoss } from "../core/confirm.ts";
import { parseGuest } from "../core/resource-name.ts";
import type { Session } from "../core/session.ts";
import { addChangeOptions } from "../guests/change-options.ts";
import { runJob } from "../guests/run-job.ts";
import type { SignOptions } from "../policy/sign.ts";

interface Options extends SignOptions {
  readonly disks?: true;
}

export function define(command: Command, session: Session): void {
  command
    .argument("<guest>", "guest/NAME or NAME")
    .option("--disks", "also delete the image files that only this guest uses");
  addChangeOptions(command).action((text: string, options: Options) => deleteGuest(parseGuest(text), options, session));
}

async function deleteGuest(guest: string, options: Options, session: Session): Promise<void> {
  await runJob({ kind: "delete", guest, disks: options.disks }, options, session, async () => {
    if (options.dryRun !== true) await (options.disks ? confirmLoss : confirmAction)([], options, session);
  });
}
