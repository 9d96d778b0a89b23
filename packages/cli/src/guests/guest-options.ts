import { randomUUID } from "node:crypto";
import { resolve } from "node:path";
import {
  guestLimits,
  isLiteral,
  type NewGuest,
  newGuestName,
  newGuestSchema,
} from "@berth/agent/converge/new-guest-schema";
import { displayDevices, driveDevice, guestMac, nicDevice, withMedium, writeInline } from "@berth/domain-xml";
import { defaultCloudUser, isUserName, parseClassExpression } from "@berth/policy";
import { type Command, Option } from "commander";
import { repeated } from "../core/options.ts";
import type { Session } from "../core/session.ts";
import { oneOf } from "./change-options.ts";
import { imageBytes, isoPath } from "./image-checks.ts";
import { type LoginOptions, readLogin } from "./login-options.ts";
import { type NetworkOptions, readAddresses, readVlan } from "./network-options.ts";
import { usage } from "./option-errors.ts";

export interface GuestOptions extends LoginOptions, NetworkOptions {
  readonly iso?: string;
  readonly pxe?: true;
  readonly uefi?: true;
  readonly memory: string;
  readonly cpus: string;
  readonly disk?: string;
  readonly host: string;
}

const defaultDiskMib = 20 * 1024;

export function addGuestOptions(command: Command): Command {
  return command
    .option("--image <file>", "cloud image, at this path on every host")
    .option("--iso <file>", "instead: install on an empty disk from this ISO image")
    .option("--pxe", "instead: install on an empty disk from the network")
    .option("--ssh-key <file>", "public keys; may be repeated", repeated)
    .option("--password-file <file>", "password for the console")
    .option("--user-data <file>", "your own cloud-init user data")
    .option("--memory <size>", "memory", "2G")
    .option("--cpus <count>", "virtual CPUs", "2")
    .option("--disk <size>", "disk size (default: 20G, or the image's)")
    .option("--uefi", "UEFI firmware and a TPM 2.0")
    .option("--network <name>", "virtual network", "default")
    .addOption(new Option("--bridge <name>", "instead: a bridge of the hosts").conflicts("network"))
    .option("--vlan <id>", "VLAN, on a network of Open vSwitch or SR-IOV")
    .option("--address <ip/prefix>", "static address (default: DHCP); may be repeated", repeated)
    .option("--gateway <ip>", "default gateway; one each for IPv4 and IPv6", repeated)
    .option("--dns <ip>", "DNS server; may be repeated", repeated)
    .option("--host <class>", "hosts that may run it", "any")
    .option("--user <name>", "login, with sudo", defaultCloudUser);
}

/** @throws CliError USAGE */
export async function readNewGuest(name: string, options: GuestOptions, session: Session): Promise<NewGuest> {
  const { user, network, bridge, host: hostClass } = options;
  requireGuestName(name);
  oneOf(options, "image", "iso", "pxe");
  if (!isUserName(user)) throw usage(`--user ${user} is not a user name`, "Use lower-case letters, digits, _ and -.");
  if (!/^[^/\p{Cc}]+$/u.test(network))
    throw usage(`--network "${network}" is not a network name`, "`berth get networks` lists them.");
  if (bridge !== undefined && !/^[\w.-]{1,15}$/.test(bridge))
    throw usage(
      `--bridge "${bridge}" is not an interface name`,
      "`ip link show type bridge` lists this host's bridges.",
    );
  requireHostClass(hostClass);
  for (const text of [options.image, options.iso]) if (text !== undefined) requireLiteral(resolve(text));
  requireLiteral(network);
  const [cpus, memoryMib] = [parseCpus(options.cpus), parseMemoryMib(options.memory)];
  const image = options.image === undefined ? undefined : resolve(options.image);
  const imageMib = image === undefined ? 0 : Math.ceil((await imageBytes(image)) / 1024 ** 2);
  const diskMib = options.disk === undefined ? Math.max(defaultDiskMib, imageMib) : parseMib("--disk", options.disk);
  if (diskMib < imageMib)
    throw usage(`--disk ${options.disk} is smaller than the disk in ${image}`, `Give at least ${imageMib}M.`);
  const [ip, vlan] = [readAddresses(options), await readVlan(options, session)];
  const devices = [
    ...(vlan === undefined ? [] : [nicDevice("network", network, randomMac(), vlan)]),
    ...(bridge === undefined ? [] : [nicDevice("bridge", bridge, randomMac())]),
    ...(options.iso === undefined ? [] : [withMedium(driveDevice("sda"), isoPath(options.iso))]),
    ...(image === undefined ? displayDevices(process.arch === "x64") : []),
  ].map(writeInline);
  const guest = newGuestSchema.safeParse({
    name,
    ...(await readLogin(options, session)),
    hostClass,
    image,
    cpus,
    memoryMib,
    diskMib,
    devices,
    ...((bridge ?? vlan) === undefined && { network }),
    ...(options.uefi && { uefi: true }),
    ...(ip && { ip }),
  } satisfies NewGuest);
  if (guest.success) return guest.data;
  const problems = guest.error.issues.map(({ path, message }) => `${path.join(".")}: ${message}`);
  throw usage(problems.join("; "), "Correct the option that gives this value.");
}

export function noteNextSteps(
  { name, image, user, keys, password, userData, ip }: NewGuest,
  { iso }: GuestOptions,
  session: Session,
): void {
  if (keys.length > 0 || password !== undefined) session.note(`The login is ${user}.`);
  if ((password ?? userData) !== undefined)
    session.note(
      "The guest's definition will contain its password hash and user data. Every local user of its hosts can read that.",
    );
  if (ip?.gateways.length === 0) session.note(`Without --gateway, ${name} reaches only its own subnet.`);
  if (ip?.dns.length === 0) session.note(`Without --dns, ${name} has no DNS server.`);
  if (image === undefined)
    session.note(
      `Install it on its display: \`berth console ${name} --vnc\`. It boots from its disk once that is bootable.`,
    );
  if (iso !== undefined) session.note(`Afterward, eject the installer: \`berth detach ${name} --cdrom\`.`);
}

export function requireGuestName(name: string): void {
  if (!newGuestName.safeParse(name).success)
    throw usage(
      `${JSON.stringify(name)} cannot be the guest's host name`,
      "Use up to 63 ASCII letters, digits and dashes.",
    );
}

export function requireLiteral(text: string): void {
  if (!isLiteral(text))
    throw usage(
      `${JSON.stringify(text)} cannot be written in policy, because of a variable's syntax or a control character`,
      "Rename it.",
    );
}

export function requireHostClass(text: string): void {
  if (!parseClassExpression(text).ok)
    throw usage(`--host "${text}" is not a class expression`, "`berth classes` lists this host's classes.");
}

export function randomMac(): string {
  return guestMac("", 0, randomUUID());
}

export function parseCpus(text: string): number {
  const cpus = /^\d+$/.test(text) ? Number(text) : 0;
  if (cpus < 1 || cpus > guestLimits.cpusMax)
    throw usage(`--cpus ${text} is not valid`, "Give a whole number from 1 to 240.");
  return cpus;
}

export function parseMemoryMib(text: string): number {
  const mib = parseMib("--memory", text);
  if (mib < guestLimits.memoryMibMin) throw usage(`--memory ${text} is too little to boot`, "Give at least 64M.");
  return mib;
}

export function parseMib(option: string, text: string): number {
  const [, amount, unit = ""] = /^(\d{1,7}(?:\.\d+)?)([MGT])(?:i?B)?$/i.exec(text) ?? [];
  const mib = Math.ceil(Number(amount) * 1024 ** "MGT".indexOf(unit.toUpperCase()));
  if (mib > 0 && mib <= guestLimits.mibMax) return mib;
  throw usage(`${option} ${text} is not a valid size`, "Give a number with M, G or T, such as 512M or 2G, up to 64T.");
}
