import type { Command } from "commander";
import { parseGuest } from "../core/resource-name.ts";
import type { Session } from "../core/session.ts";
import { addChangeOptions } from "../guests/change-options.ts";
import { requireGuestName, requireHostClass } from "../guests/guest-options.ts";
import {
  type AddressOptions,
  addAddressOptions,
  addInterfaceOptions,
  type InterfaceOptions,
  readAddresses,
  readInterface,
} from "../guests/network-options.ts";
import { runJob } from "../guests/run-job.ts";
import type { SignOptions } from "../policy/sign.ts";

interface Options extends SignOptions, InterfaceOptions, AddressOptions {
  readonly host?: string;
  readonly pool?: string;
  readonly down?: true;
}

export function define(command: Command, session: Session): void {
  command
    .argument("<guest>", "guest/NAME or NAME")
    .argument("<name>", "the name of the clone")
    .option("--host <class>", "hosts that may run the clone (default: those of the original)")
    .option("--pool <name>", "the pool of its disks (default: beside those of the original)")
    .option("--down", "keep the clone off until `berth set --up`, as for a template");
  addChangeOptions(addAddressOptions(addInterfaceOptions(command))).action(
    (text: string, name: string, options: Options) => clone(parseGuest(text), name, options, session),
  );
}

async function clone(guest: string, name: string, options: Options, session: Session): Promise<void> {
  requireGuestName(name);
  if (options.host !== undefined) requireHostClass(options.host);
  await runJob(
    {
      kind: "clone",
      guest,
      name,
      host_class: options.host,
      down: options.down,
      pool: options.pool,
      ...readInterface(options),
      ip: readAddresses(options),
    },
    options,
    session,
  );
}
