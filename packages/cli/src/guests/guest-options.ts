import { closeSync, openSync, readSync, statSync } from "node:fs";
import { resolve } from "node:path";
import type { NewGuest } from "@berth/agent/converge/new-guest-policy";
import { isPublicKey, isUserName, parseClassExpression } from "@berth/policy";
import { readFailure, readUtf8 } from "@berth/runtime/state/read-file";
import { CliError } from "../core/cli-error.ts";

export interface GuestOptions {
  readonly image: string;
  readonly sshKey: string;
  readonly memory: string;
  readonly cpus: string;
  readonly disk?: string;
  readonly network: string;
  readonly host: string;
  readonly user: string;
}

const defaultDiskMib = 20 * 1024;

function usage(message: string, remedy: string): CliError {
  return new CliError("USAGE", message, { remedy });
}

/** @throws CliError USAGE */
export function readNewGuest(name: string, options: GuestOptions): NewGuest {
  const { user, network, host: hostClass } = options;
  if (!/^[A-Za-z0-9][\w.-]{0,62}$/.test(name))
    throw usage(
      `${JSON.stringify(name)} cannot be the guest's host name`,
      "Use up to 63 ASCII letters, digits and dashes.",
    );
  if (!isUserName(user)) throw usage(`--user ${user} is not a user name`, "Use lower-case letters, digits, _ and -.");
  if (!/^[^/\p{Cc}]+$/u.test(network))
    throw usage(`--network "${network}" is not a network name`, "`berth get networks` lists them.");
  if (!parseClassExpression(hostClass).ok)
    throw usage(`--host "${hostClass}" is not a class expression`, "`berth classes` lists this host's classes.");
  const cpus = /^\d+$/.test(options.cpus) ? Number(options.cpus) : 0;
  if (cpus < 1 || cpus > 240) throw usage(`--cpus ${options.cpus} is not valid`, "Give a whole number from 1 to 240.");
  const memoryMib = parseMib("--memory", options.memory);
  if (memoryMib < 64) throw usage(`--memory ${options.memory} is too little to boot`, "Give at least 64M.");
  const image = resolve(options.image);
  const imageMib = Math.ceil(imageBytes(image) / 1024 ** 2);
  const diskMib = options.disk === undefined ? Math.max(defaultDiskMib, imageMib) : parseMib("--disk", options.disk);
  if (diskMib < imageMib)
    throw usage(`--disk ${options.disk} is smaller than the disk in ${image}`, `Give at least ${imageMib}M.`);
  return { name, user, keys: publicKeys(options.sshKey), hostClass, image, cpus, memoryMib, diskMib, network };
}

function parseMib(option: string, text: string): number {
  const [, amount, unit = ""] = /^(\d{1,7}(?:\.\d+)?)([MGT])(?:i?B)?$/i.exec(text) ?? [];
  const mib = Math.ceil(Number(amount) * 1024 ** "MGT".indexOf(unit.toUpperCase()));
  if (mib > 0 && mib <= 64 * 1024 ** 2) return mib;
  throw usage(`${option} ${text} is not a valid size`, "Give a number with M, G or T, such as 512M or 2G, up to 64T.");
}

function reading<T>(option: string, path: string, read: () => T): T {
  try {
    return read();
  } catch (error) {
    throw usage(`${option} ${path} cannot be read: ${readFailure(error)}`, "Name a file on this host.");
  }
}

/** Returns the image's virtual disk size, which a qcow2 header stores at byte 24. */
function imageBytes(path: string): number {
  const header = Buffer.alloc(32);
  const size = reading("--image", path, () => {
    const status = statSync(path);
    if (!status.isFile() || status.size < header.length) throw new CliError("USAGE", "it is not an image file");
    const file = openSync(path, "r");
    try {
      readSync(file, header);
    } finally {
      closeSync(file);
    }
    return status.size;
  });
  // The agent infers the format from the file extension, and defaults to qcow2.
  if (header.toString("latin1", 0, 4) === "QFI\xfb") {
    if (!/\.(?:raw|vmdk|vdi)$/.test(path)) return Number(header.readBigUInt64BE(24));
    throw usage(`--image ${path} is a qcow2 image with the name of another format`, "Rename it to end in .qcow2.");
  }
  if (path.endsWith(".raw")) return size;
  throw usage(
    `--image ${path} is not a qcow2 image`,
    "Unpack it if it is compressed, convert it with `qemu-img convert -O qcow2`, or name a raw image *.raw.",
  );
}

/** Reads SSH public keys from a file. Error messages never quote the file, because it may contain a secret. */
function publicKeys(path: string): readonly string[] {
  const text = reading("--ssh-key", path, () => readUtf8(path, "secret", { allowPipe: true }));
  if (/PRIVATE KEY-----|^PuTTY-User-Key-File/m.test(text))
    throw usage(
      `--ssh-key ${path} is a private key, which must not go into policy`,
      `Give the public key, usually ${path}.pub.`,
    );
  const lines = text.split("\n").map((line) => line.trim().replaceAll(/\s+/g, " "));
  const keys = lines.filter((line) => line !== "" && !line.startsWith("#"));
  const wrong = keys.find((key) => !isPublicKey(key));
  if (keys.length > 0 && wrong === undefined) return [...new Set(keys)];
  const what = wrong === undefined ? "contains no key" : `line ${lines.indexOf(wrong) + 1} is not an SSH public key`;
  throw usage(`--ssh-key ${path}: ${what}`, "Give a file such as ~/.ssh/id_ed25519.pub.");
}
