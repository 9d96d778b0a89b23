import { randomUUID } from "node:crypto";
import { resolve } from "node:path";
import type { NewGuest } from "@berth/agent/converge/new-guest-policy";
import { displayDevices, driveDevice, guestMac, nicDevice, withMedium, writeInline } from "@berth/domain-xml";
import { isUserName, parseClassExpression } from "@berth/policy";
import { oneOf } from "./change-options.ts";
import { imageBytes, isoPath } from "./image-checks.ts";
import { type LoginOptions, readLogin } from "./login-options.ts";
import { usage } from "./option-errors.ts";

export interface GuestOptions extends LoginOptions {
  readonly iso?: string;
  readonly pxe?: true;
  readonly bridge?: string;
  readonly memory: string;
  readonly cpus: string;
  readonly disk?: string;
  readonly network: string;
  readonly host: string;
}

const defaultDiskMib = 20 * 1024;

/** @throws CliError USAGE */
export async function readNewGuest(name: string, options: GuestOptions): Promise<NewGuest> {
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
  const devices = [
    ...(bridge === undefined ? [] : [nicDevice("bridge", bridge, randomMac())]),
    ...(options.iso === undefined ? [] : [withMedium(driveDevice("sda"), isoPath(options.iso))]),
    ...(image === undefined ? displayDevices(process.arch === "x64") : []),
  ].map(writeInline);
  return {
    name,
    ...(await readLogin(options)),
    hostClass,
    image,
    cpus,
    memoryMib,
    diskMib,
    devices,
    ...(bridge === undefined && { network }),
  };
}

export function requireGuestName(name: string): void {
  if (!/^[A-Za-z0-9][\w.-]{0,62}$/.test(name) || name.includes(".."))
    throw usage(
      `${JSON.stringify(name)} cannot be the guest's host name`,
      "Use up to 63 ASCII letters, digits and dashes.",
    );
}

/** Policy takes `$(` for a variable, however it is escaped. */
export function requireLiteral(text: string): void {
  if (/\$[({]|\p{Cc}/u.test(text))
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
  if (cpus < 1 || cpus > 240) throw usage(`--cpus ${text} is not valid`, "Give a whole number from 1 to 240.");
  return cpus;
}

export function parseMemoryMib(text: string): number {
  const mib = parseMib("--memory", text);
  if (mib < 64) throw usage(`--memory ${text} is too little to boot`, "Give at least 64M.");
  return mib;
}

export function parseMib(option: string, text: string): number {
  const [, amount, unit = ""] = /^(\d{1,7}(?:\.\d+)?)([MGT])(?:i?B)?$/i.exec(text) ?? [];
  const mib = Math.ceil(Number(amount) * 1024 ** "MGT".indexOf(unit.toUpperCase()));
  if (mib > 0 && mib <= 64 * 1024 ** 2) return mib;
  throw usage(`${option} ${text} is not a valid size`, "Give a number with M, G or T, such as 512M or 2G, up to 64T.");
}
