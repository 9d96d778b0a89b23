import { resolve } from "node:path";
import type { CommandOf } from "@berth/agent/jobs/commands/guest-command";
import type { Command } from "commander";
import { parseGuest } from "../core/resource-name.ts";
import type { Session } from "../core/session.ts";
import { addChangeOptions, oneOf } from "../guests/change-options.ts";
import { parseMib, requireLiteral } from "../guests/guest-options.ts";
import { checkAttachedImage } from "../guests/image-checks.ts";
import { usage } from "../guests/option-errors.ts";
import { runJob } from "../guests/run-job.ts";
import type { SignOptions } from "../policy/sign.ts";

interface Options extends SignOptions {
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
    .option("--bridge <name>", "a network interface on this bridge of the hosts")
    .option("--network <name>", "a network interface on this virtual network")
    .option("--cdrom <file>", "an ISO image, at this path on every host");
  addChangeOptions(command).action((text: string, options: Options) => attach(parseGuest(text), options, session));
}

async function attach(guest: string, options: Options, session: Session): Promise<void> {
  const device = await deviceOf(options);
  if (options.pool !== undefined && device.kind !== "disk")
    throw usage("--pool applies only to a new disk", "Give --disk SIZE.");
  await runJob({ kind: "attach", guest, device }, options, session);
}

async function deviceOf(options: Options): Promise<CommandOf<"attach">["device"]> {
  const kind = oneOf(options, "disk", "bridge", "network", "cdrom");
  const value = options[kind] ?? "";
  requireLiteral(value);
  if (kind === "bridge" || kind === "network") return { kind, name: value };
  const path = resolve(value);
  if (kind === "cdrom") return { kind, path };
  if (!/\/|\.[a-z]/i.test(value)) return { kind, size_mib: parseMib("--disk", value), pool: options.pool };
  const named = (["qcow2", "raw"] as const).find((extension) => path.endsWith(`.${extension}`));
  const format = (await checkAttachedImage(path))?.format ?? named;
  if (format !== undefined) return { kind: "image", path, format };
  throw usage(
    `--disk ${path} cannot be read on this host, so its format is unknown`,
    "Run this on a host that has the file, or name it *.qcow2 or *.raw.",
  );
}
