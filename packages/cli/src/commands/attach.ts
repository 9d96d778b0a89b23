import { resolve } from "node:path";
import { diskDevice, driveDevice, nicDevice, withMedium, type XmlElement } from "@berth/domain-xml";
import type { Command } from "commander";
import { CliError } from "../core/cli-error.ts";
import { parseGuest } from "../core/resource-name.ts";
import type { Session } from "../core/session.ts";
import { changeHardware, type Effect, editDevice, type HardwareChange } from "../guests/change-hardware.ts";
import { addChangeOptions, oneOf } from "../guests/change-options.ts";
import { parseMib, randomMac, requireLiteral } from "../guests/guest-options.ts";
import { type KnownDevices, knownDevices } from "../guests/known-devices.ts";
import { RemoteGuest, requireOnHosts } from "../guests/remote-guest.ts";
import type { SignOptions } from "../policy/sign.ts";

interface Options extends SignOptions {
  readonly disk?: string;
  readonly bridge?: string;
  readonly network?: string;
  readonly cdrom?: string;
}

interface Attachment extends Effect, Pick<HardwareChange, "work"> {
  readonly key: string;
  device(stated: XmlElement | undefined): XmlElement;
}

export function define(command: Command, session: Session): void {
  command
    .argument("<guest>", "guest/NAME or NAME")
    .option("--disk <size>", "a new disk of this size, or an existing *.qcow2 or *.raw file")
    .option("--bridge <name>", "a network interface on this bridge of the hosts")
    .option("--network <name>", "a network interface on this virtual network")
    .option("--cdrom <file>", "an ISO image, at this path on every host");
  addChangeOptions(command).action((text: string, options: Options) => attach(parseGuest(text), options, session));
}

async function attach(name: string, options: Options, session: Session): Promise<void> {
  const kind = oneOf(options, "disk", "bridge", "network", "cdrom");
  const value = options[kind] ?? "";
  requireLiteral(value);
  const mib = kind === "disk" && !/\.(?:qcow2|raw)$/.test(value) ? parseMib("--disk", value) : undefined;
  const guest = await RemoteGuest.find(name, options, session);
  const known = await knownDevices(guest);
  const isNic = kind === "bridge" || kind === "network";
  if (mib === undefined)
    await requireOnHosts(isNic ? { kind, name: value } : { kind: "file", name: resolve(value) }, guest, session);
  const attachment = isNic
    ? nic(name, kind, value)
    : kind === "cdrom"
      ? medium(name, known, resolve(value))
      : await disk(guest, known, mib ?? resolve(value));
  const { key, device, work } = attachment;
  const edit: HardwareChange["edit"] = (editor, promise) => editDevice(editor, promise, key, device);
  await changeHardware(
    guest,
    known.running !== undefined,
    { command: "attach", effects: [attachment], work, edit },
    options,
    session,
  );
}

function nic(name: string, type: "bridge" | "network", source: string): Attachment {
  const key = randomMac();
  return {
    key,
    text: `${name} gets the interface ${key} on the ${type} ${source}`,
    device: () => nicDevice(type, source, key),
    isIn: ({ nics }) => nics.some(({ mac }) => mac === key),
  };
}

function medium(name: string, known: KnownDevices, file: string): Attachment {
  const drives = known.disks.filter(({ device }) => device === "cdrom");
  const drive = drives.find(({ source }) => source === file || source === null) ?? drives[0];
  const key = drive?.target ?? freeTarget("sd", known);
  return {
    key,
    text: `${file} goes into the drive ${key} of ${name}${drive?.source && drive.source !== file ? `, in place of ${drive.source}` : ""}`,
    later: known.running?.disks.some(({ target }) => target === key)
      ? undefined
      : "a running guest cannot get a new drive",
    device: (stated) => withMedium(stated ?? driveDevice(key), file),
    isIn: ({ disks }) => disks.some(({ target, source }) => target === key && source === file),
  };
}

/** @param wanted the size of a new image in MiB, or the path of an existing one */
async function disk(guest: RemoteGuest, known: KnownDevices, wanted: number | string): Promise<Attachment> {
  const key = freeTarget("vd", known);
  const task =
    typeof wanted === "number"
      ? ({ kind: "create-disk", target: key, bytes: wanted * 1024 ** 2 } as const)
      : ({ kind: "use-disk", target: key, path: wanted } as const);
  const plan = await guest.plan(task);
  const [path = ""] = plan.paths ?? [];
  const twin = known.disks.find(({ source }) => source === path);
  if (twin !== undefined) throw new CliError("REFUSED", `${path} is already the disk ${twin.target} of ${guest.name}`);
  return {
    key,
    work: { task, plan },
    text: `${guest.name} gets ${path} as its disk ${key}`,
    device(stated) {
      if (stated === undefined) return diskDevice(key, path, path.endsWith(".raw") ? "raw" : "qcow2");
      throw new CliError("REFUSED", `somebody else has just given ${guest.name} a disk ${key}`, {
        remedy: "Repeat the command.",
      });
    },
    isIn: ({ disks }) => disks.some(({ target }) => target === key),
  };
}

/** Follows the last target in use, because libvirt boots from the lowest. `vdz` is the cloud-init seed. */
function freeTarget(prefix: string, { disks }: KnownDevices): string {
  const targets = [..."abcdefghijklmnopqrstuvwxy"].map((letter) => prefix + letter);
  const free = targets[Math.max(-1, ...disks.map(({ target }) => targets.indexOf(target))) + 1];
  if (free !== undefined) return free;
  throw new CliError("REFUSED", `no target after ${targets.at(-1)} is free`, {
    remedy: "Add the device with `berth policy edit`.",
  });
}
