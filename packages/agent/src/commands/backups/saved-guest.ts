/** What a backup has of a guest beside its disks: `domain.xml`, and `guest.json` with its promise and firmware state. */
import { hash } from "node:crypto";
import { parseXml, type XmlElement } from "@berth/domain-xml";
import { type Backup, GuestBackups } from "@berth/records/backups/catalog";
import { AgentError } from "@berth/runtime/agent-error";
import { BackupDirectory } from "@berth/storage/backups";
import * as z from "zod";
import { sealedDataSchema } from "./recovery-key.ts";

/** Contents by name, gzipped and in base64. */
export const firmwareFilesSchema = z.record(
  z
    .string()
    .regex(/^[^/\0]+$/)
    .refine((name) => name !== ".."),
  z.string(),
);

export const firmwareStatesSchema = z.array(z.object({ kind: z.enum(["nvram", "tpm"]), files: firmwareFilesSchema }));
export type FirmwareStates = z.infer<typeof firmwareStatesSchema>;

const texts = z.array(z.string()).readonly();

/** The attributes of a promise beside its definition and its place. A backup of release 0.5.0 has none of them. */
export const promiseDetailsSchema = z.object({
  handle: z.string().optional(),
  comment: z.string().optional(),
  dependsOn: texts.optional(),
  action: z.object({ ifElapsedMinutes: z.int(), expireAfterMinutes: z.int() }).optional(),
  classes: z.record(z.string().regex(/^\w+$/), texts).optional(),
});

/** A restore quotes each of these, so a backup cannot add anything else to the policy. */
export const savedPromiseSchema = promiseDetailsSchema.extend({
  type: z.enum(["kvm"]),
  hostClass: z.string(),
  bundle: z.string(),
  state: z.string(),
  meta: texts,
});

const savedGuestSchema = z.object({
  version: z.literal(1),
  promise: savedPromiseSchema,
  /** Whether `berth stop` kept it off. */
  isStopped: z.boolean(),
  /** The declared pool of each disk, by its target. */
  pools: z.record(z.string(), z.string()),
  /** In the order of `firmwareLocations`. Null for what the guest has not created yet. */
  firmware: z.array(
    z
      .discriminatedUnion("kind", [
        z.object({ kind: z.literal("nvram"), files: firmwareFilesSchema }),
        z.object({ kind: z.literal("tpm"), sealed: sealedDataSchema }),
      ])
      .nullable(),
  ),
});

export type SavedGuest = z.infer<typeof savedGuestSchema>;

export const savedFiles = { definition: "domain.xml", guest: "guest.json" } as const;

export function digestOf(text: string) {
  return { bytes: Buffer.byteLength(text), sha256: hash("sha256", text) };
}

/** @throws AgentError REFUSED if a file is damaged */
export async function readSavedGuest(
  directory: BackupDirectory,
  backup: Backup,
): Promise<SavedGuest & { readonly definition: XmlElement }> {
  const damaged = (file: string) =>
    new AgentError("REFUSED", `${directory.pathOf(backup, file)} is damaged, or from a later release`, {
      remedy: "Choose another backup with --at. `berth backup verify` checks them all.",
    });
  const read = async (file: string) => {
    const text = await directory.read(`${backup.uuid}/${backup.name}/${file}`);
    if (digestOf(text).sha256 !== backup.files[file]?.sha256) throw damaged(file);
    return text;
  };
  const parse = parseXml(await read(savedFiles.definition));
  if (!parse.ok) throw damaged(savedFiles.definition);
  const { data } = savedGuestSchema.safeParse(JSON.parse(await read(savedFiles.guest)));
  if (data === undefined) throw damaged(savedFiles.guest);
  return { ...data, definition: parse.root };
}

/** Names one backup. `root` is the folder of its fleet. */
export interface BackupSource {
  readonly root: string;
  readonly uuid: string;
  readonly name: string;
}

export async function openBackup({ root, uuid, name }: BackupSource) {
  const directory = new BackupDirectory(root);
  const backups = new GuestBackups((await directory.catalog(uuid)).backups);
  const backup = backups.all.find((each) => each.name === name);
  if (backup === undefined)
    throw new AgentError("OPERATION_INVALID", `${directory.pathOf({ uuid, name })} has no readable manifest`);
  const missing = backups.missingBaseOf(backup);
  if (missing !== undefined) throw new AgentError("OPERATION_INVALID", `the backup ${name} is damaged: ${missing}`);
  return { directory, backup, chain: backups.chainOf(backup), saved: await readSavedGuest(directory, backup) };
}
