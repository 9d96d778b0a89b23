import type { Command } from "commander";
import { parseGuest } from "../core/resource-name.ts";
import type { Session } from "../core/session.ts";
import { addChangeOptions, oneOf } from "../guests/change-options.ts";
import { runJob } from "../guests/run-job.ts";
import type { SignOptions } from "../policy/sign.ts";

interface Options extends SignOptions {
  readonly disk?: string;
  readonly bridge?: string;
  readonly network?: string;
  readonly mac?: string;
  readonly cdrom?: string | true;
}

export function define(command: Command, session: Session): void {
  command
    .argument("<guest>", "guest/NAME or NAME")
    .option("--disk <target>", "the disk with this target or file, such as vdb; its image is kept")
    .option("--bridge <name>", "the interface on this bridge")
    .option("--network <name>", "the interface on this virtual network")
    .option("--mac <address>", "the interface with this MAC address")
    .option("--cdrom [target]", "eject the medium; name its drive or file if there are several");
  addChangeOptions(command).action((text: string, options: Options) => detach(parseGuest(text), options, session));
}

async function detach(guest: string, options: Options, session: Session): Promise<void> {
  const kind = oneOf(options, "disk", "bridge", "network", "mac", "cdrom");
  const value = options[kind];
  await runJob({ kind: "detach", guest, device: { kind, name: value === true ? undefined : value } }, options, session);
}
