import { randomUUID } from "node:crypto";
import { resolve } from "node:path";
import { pathField } from "@berth/agent/commands/guest-command";
import {
  bridgeName,
  completeGuest,
  type NewGuestRequest,
  newGuestDefaults,
  newGuestRequest,
} from "@berth/agent/commands/new/new-guest-request";
import { imageError } from "@berth/agent/commands/shared/image-checks";
import { type NewGuest, newGuestFields } from "@berth/agent/converge/new-guest-schema";
import { type ImageRequest, inspectImage } from "@berth/storage";
import { type Command, Option } from "commander";
import { repeated } from "../core/options.ts";
import type { Session } from "../core/session.ts";
import { oneOf } from "./change-options.ts";
import { type LoginOptions, readLogin } from "./login-options.ts";
import {
  type AddressOptions,
  addAddressOptions,
  addInterfaceOptions,
  type InterfaceOptions,
  readAddresses,
  readInterface,
} from "./network-options.ts";
import { requireValid, usage } from "./option-errors.ts";
import { mibOf, parseCpus, parseMemoryMib, parseMib } from "./sizes.ts";

export interface GuestOptions extends LoginOptions, InterfaceOptions, AddressOptions {
  readonly image?: string;
  readonly network: string;
  readonly bridge?: string;
  readonly iso?: string;
  readonly drivers?: string;
  readonly pxe?: true;
  readonly uefi?: true;
  readonly memory: string;
  readonly cpus: string;
  readonly disk?: string;
  readonly pool?: string;
  readonly host: string;
}

const { shape } = newGuestFields;
const gib = (mib: number) => `${mib / 1024}G`;

export function addGuestOptions(command: Command): Command {
  command
    .option("--image <file>", "cloud image; without --pool, at this path on every host")
    .option("--iso <file>", "instead: install on an empty disk from this ISO image")
    .option("--drivers <file>", "with --iso: a second ISO image, such as the virtio drivers for Windows")
    .option("--pxe", "instead: install on an empty disk from the network")
    .option("--ssh-key <file>", "public keys; may be repeated", repeated)
    .option("--password-file <file>", "password for the console")
    .option("--user-data <file>", "your own cloud-init user data")
    .option("--memory <size>", "memory", gib(newGuestDefaults.memoryMib))
    .option("--cpus <count>", "virtual CPUs", String(newGuestDefaults.cpus))
    .option(
      "--disk <size>",
      `disk size; +10G adds to the image's (default: ${gib(newGuestDefaults.diskMib)}, or the image's)`,
    )
    .option("--uefi", "UEFI firmware and a TPM 2.0")
    .option("--network <name>", "virtual network", "default")
    .addOption(new Option("--bridge <name>", "instead: a bridge of the hosts").conflicts("network"));
  return addAddressOptions(addInterfaceOptions(command))
    .option("--host <class>", "hosts that may run it", newGuestDefaults.hostClass)
    .option("--user <name>", "login, with sudo", newGuestDefaults.user);
}

/**
 * Returns the complete definition, which an agent of any release accepts. Files are read with the user's own rights.
 * @throws CliError USAGE, AgentError USAGE
 */
export async function readNewGuest(name: string, options: GuestOptions, session: Session): Promise<NewGuest> {
  const { user, network, bridge, host: hostClass, pool } = options;
  const [image, iso, drivers] = [options.image, options.iso, options.drivers].map((path) => path && resolve(path));
  requireGuestName(name);
  oneOf(options, "image", "iso", "pxe");
  requireValid(shape.user, user, `--user ${user} is not a user name`, "Use lower-case letters, digits, _ and -.");
  requireValid(
    shape.network,
    network,
    `--network "${network}" is not a network name`,
    "`berth get networks` lists them.",
  );
  if (bridge !== undefined)
    requireValid(
      bridgeName,
      bridge,
      `--bridge "${bridge}" is not an interface name`,
      "`ip link show type bridge` lists this host's bridges.",
    );
  requireHostClass(hostClass);
  const [cpus, memoryMib] = [parseCpus(options.cpus), await parseMemoryMib(options.memory)];
  const bytes =
    image === undefined ? 0 : await readImage("--image", { path: image, use: pool === undefined ? "base" : "copy" });
  if (iso !== undefined) await readImage("--iso", { path: iso, use: "medium" });
  if (drivers !== undefined) await readImage("--drivers", { path: drivers, use: "medium" });
  const imageMib = image === undefined ? undefined : async () => mibOf(bytes);
  if (image === undefined && (options.address ?? options.gateway ?? options.dns) !== undefined)
    throw usage("--address, --gateway and --dns need --image", "An installer asks for the address itself.");
  const ip = readAddresses(options);
  const request = newGuestRequest.safeParse({
    name,
    ...(await readLogin(options, session)),
    hostClass,
    image,
    iso,
    drivers,
    pxe: options.pxe,
    cpus,
    memoryMib,
    diskMib: options.disk === undefined ? undefined : await parseMib("--disk", options.disk, imageMib),
    pool,
    ...(bridge === undefined ? { network } : { bridge }),
    ...readInterface(options),
    uefi: options.uefi,
    ip,
  } satisfies NewGuestRequest);
  if (request.success) return completeGuest(request.data, randomUUID(), bytes);
  const problems = request.error.issues.map(({ path, message }) => `${path.join(".")}: ${message}`);
  throw usage(problems.join("; "), "Correct the option that gives this value.");
}

/** Returns the size of the disk in the image. */
async function readImage(option: string, request: ImageRequest): Promise<number> {
  requirePath(request.path);
  const [subject, verdict] = [`${option} ${request.path}`, await inspectImage(request)];
  if (verdict.is === "usable") return verdict.bytes;
  if (verdict.is === "refused") throw imageError(subject, verdict);
  throw usage(`${subject} cannot be read: ${verdict.why}`, "Name a file on this host.");
}

export function requireGuestName(name: string): void {
  requireValid(
    shape.name,
    name,
    `${JSON.stringify(name)} cannot be the guest's host name`,
    "Use up to 63 ASCII letters, digits and dashes.",
  );
}

export function requirePath(path: string): void {
  const problem = `${JSON.stringify(path)} cannot be written in policy, because of a variable's syntax or a control character`;
  requireValid(pathField, path, problem, "Rename it.");
}

export function requireHostClass(text: string): void {
  requireValid(
    shape.hostClass,
    text,
    `--host "${text}" is not a class expression`,
    "`berth classes` lists this host's classes.",
  );
}
