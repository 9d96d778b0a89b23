/**
 * The complete definition of a new guest, as a job stores it. The field names are part of the API. Voters apply the
 * schema to every job, so it leaves the contents of user data and device XML to the checks of the command.
 */

import { driveDevice, writeInline } from "@berth/domain-xml";
import {
  addressProblem,
  cacheTag,
  diskFileTag,
  isBuildTag,
  isIntactKey,
  isUserName,
  parseClassExpression,
  passwordHashPattern,
  tagValues,
} from "@berth/policy";
import { poolName } from "@berth/runtime/config/pool";
import { z } from "zod";

export const guestLimits = { cpusMax: 240, memoryMibMin: 64, mibMax: 64 * 1024 ** 2 } as const;

/** A kernel reports its panic through this device, which ends the guest as a crash. */
export const panicDevice = "<panic model='isa'/>";

/** A running guest cannot get a drive, but a medium for one. */
export const emptyDrive = writeInline(driveDevice("sda"));

export const newGuestName = z
  .string()
  .regex(/^(?!.*\.\.)[A-Za-z0-9][\w.-]{0,62}$/, "must be a host name of up to 63 ASCII letters, digits and dashes");

/** Policy takes `$(` for a variable, however it is escaped. */
export function isLiteral(text: string): boolean {
  return !/\$[({]|\p{Cc}/u.test(text);
}

const literal = z
  .string()
  .min(1)
  .max(16_384)
  .refine(isLiteral, "must contain no variable's syntax or control character");
const listOf = <Item extends z.ZodType>(item: Item) => z.array(item).max(1024).readonly();

export const newGuestFields = z.strictObject({
  name: newGuestName,
  hostClass: z
    .string()
    .max(16_384)
    .refine((text) => parseClassExpression(text).ok, "must be a class expression")
    .describe("The class of the hosts that may run the guest."),
  image: literal
    .regex(/^\//, "must be an absolute path")
    .optional()
    .describe("A cloud image. Without a pool, every host needs it at this path. Without an image, the disk is empty."),
  cpus: z.int().min(1).max(guestLimits.cpusMax),
  memoryMib: z.int().min(guestLimits.memoryMibMin).max(guestLimits.mibMax),
  diskMib: z.int().min(1).max(guestLimits.mibMax),
  pool: poolName.optional().describe("The pool of the new disk."),
  uefi: z.boolean().optional().describe("Gives the guest UEFI firmware and a TPM 2.0."),
  network: literal
    .regex(/^[^/]+$/, "must be a network name")
    .optional()
    .describe("A virtual network."),
  devices: listOf(literal.regex(/^<\w.*>$/, "must be the XML of one device"))
    .optional()
    .describe("libvirt's XML of further devices, each on one line."),
  tags: listOf(
    literal.refine(
      (tag) =>
        (!isBuildTag(tag) || [cacheTag, diskFileTag].some((name) => tagValues([tag], name).length > 0)) &&
        !/^@[({]/.test(tag),
      "must be neither a list reference nor a tag that another field sets",
    ),
  )
    .optional()
    .describe("Further meta tags."),
  user: z
    .string()
    .refine(isUserName, "must be a user name of lower-case letters, digits, _ and -")
    .describe("The login, which is created if it has a key or a password."),
  keys: listOf(z.string().trim().max(16_384).refine(isIntactKey, "must be one complete SSH public key")),
  password: z
    .string()
    .trim()
    .max(1024)
    .regex(passwordHashPattern, "must be a hash, as `openssl passwd -6` prints it")
    .optional(),
  userData: z
    .string()
    .overwrite((text) => text.replaceAll(/\s/g, ""))
    .check(z.base64())
    .optional()
    .describe("User data for cloud-init, of up to 16 KiB."),
  hotplug: z.literal(true).optional().describe("Makes the guest use CPUs and memory that are added while it runs."),
  ip: z
    .strictObject({ addresses: listOf(literal), gateways: listOf(literal), dns: listOf(literal) })
    .optional()
    .describe("Static addresses of the first interface, each with its prefix length. The default is DHCP."),
});

export type NewGuest = Readonly<z.infer<typeof newGuestFields>>;

export function hasLogin({ keys, password }: Pick<NewGuest, "keys" | "password">): boolean {
  return keys.length > 0 || password !== undefined;
}

/** Returns the fields that contradict others. */
export function guestProblems(guest: Pick<NewGuest, "image" | "keys" | "password" | "userData" | "ip">) {
  const { image, userData, ip } = guest;
  const needsImage = image === undefined && (hasLogin(guest) || (userData ?? ip) !== undefined);
  const needsLogin = image !== undefined && !hasLogin(guest) && userData === undefined;
  const messages = {
    image: needsImage && "is required with keys, password, userData or ip",
    keys: needsLogin && "nobody could log in without keys, password or userData",
    ip: ip && addressProblem(ip),
  };
  return Object.entries(messages).flatMap(([field, message]) => (message ? { field, message } : []));
}

export const newGuestSchema = newGuestFields.superRefine((guest, context) => {
  for (const { field, message } of guestProblems(guest)) context.addIssue({ code: "custom", path: [field], message });
});
