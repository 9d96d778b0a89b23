import { resolve } from "node:path";
import type { CommandOf } from "@berth/agent/commands/command-table";
import { literalField } from "@berth/agent/commands/guest-command";
import { imageError } from "@berth/agent/commands/shared/image-checks";
import { inspectImage } from "@berth/storage";
import type { Command } from "commander";
import { parseGuest } from "../core/resource-name.ts";
import type { Session } from "../core/session.ts";
import { addChangeOptions, oneOf } from "../guests/change-options.ts";
import { asOwnError } from "../guests/fleet-access.ts";
import { requirePath } from "../guests/guest-options.ts";
import { addInterfaceOptions, type InterfaceOptions, readInterface } from "../guests/network-options.ts";
import { requireValid, usage } from "../guests/option-errors.ts";
import { runJob } from "../guests/run-job.ts";
import { parseMib } from "../guests/sizes.ts";
import type { SignOptions } from "../policy/sign.ts";

interface Options extends SignOptions, InterfaceOptions {
  readonly target?: string;
  readonly disk?: string;
  readonly pool?: string;
  readonly bridge?: string;
  readonly network?: string;
  readonly cdrom?: string;
}

export function define(command: Command, session: Session): void {
  command
    .argument("<guest>", "guest/NAME or NAME")
    .option("--disk <size>", "a new disk of this size, or an existing qcow2 or raw image")
    .option("--pool <name>", "the pool of a new disk (default: beside the guest's first disk)")
    .option("--target <name>", "the place of the disk, such as vdb; if it is there already, nothing changes")
    .option("--bridge <name>", "a network interface on this bridge of the hosts")
    .option("--network <name>", "a network interface on this virtual network")
    .option("--cdrom <file>", "an ISO image, at this path on every host");
  addChangeOptions(addInterfaceOptions(command)).action((text: string, options: Options) =>
    attach(parseGuest(text), options, session),
  );
}

async function attach(guest: string, options: Options, session: Session): Promise<void> {
  const device = await deviceOf(options);
  if (options.pool !== undefined && device.kind !== "disk")
    throw usage("--pool applies only to a new disk", "Give --disk SIZE.");
  if (options.target !== undefined && options.disk === undefined)
    throw usage("--target applies only to a disk", "Give --disk.");
  if (options.target !== undefined && !/^vd[a-y]$/.test(options.target))
    throw usage(`--target ${options.target} is not valid`, "Give one of vda to vdy.");
  if ((options.mac ?? options.vlan) !== undefined && !("name" in device))
    throw usage("--mac and --vlan apply only to an interface", "Give --bridge or --network.");
  await runJob({ kind: "attach", guest, device }, options, session);
}

async function deviceOf(options: Options): Promise<CommandOf<"attach">["device"]> {
  const kind = oneOf(options, "disk", "bridge", "network", "cdrom");
  const value = options[kind] ?? "";
  if (kind === "bridge" || kind === "network") {
    requireValid(literalField, value, `${JSON.stringify(value)} cannot be written in policy`, "Check the name.");
    return { kind, name: value, ...readInterface(options) };
  }
  const path = resolve(value);
  requirePath(path);
  if (kind === "cdrom") return { kind, path };
  if (!/\/|\.[a-z]/i.test(value))
    return { kind, size_mib: await parseMib("--disk", value), pool: options.pool, target: options.target };
  // The agent checks the whole image, and refuses one that has another format than this.
  const verdict = await inspectImage({ path, use: "disk" }, 0);
  if (verdict.is === "refused") asOwnError(imageError(`--disk ${path}`, verdict));
  const isOf = (format: string) => (verdict.is === "usable" ? verdict.format === format : path.endsWith(`.${format}`));
  return { kind: "image", path, format: (["qcow2", "raw"] as const).find(isOf), target: options.target };
}
