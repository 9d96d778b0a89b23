/** The small files that describe the backups of one UUID, and how they are read. */
import { type Backup, type Catalog, folderName, type Manifest } from "@berth/records/backups/catalog";
import * as z from "zod";

/** Has the guests of a UUID's backups whose manifests state none. Null stands for a guest in doubt. */
export const ownersFile = "owners.json";
export const suspectFile = "suspect.json";

const backupName = z.string().regex(folderName);
const fileName = z.string().regex(/^\w[\w.-]{0,127}$/);
const count = z.int().nonnegative();
const digest = z.string().length(64);

const manifestSchema = z.object({
  version: z.literal([1, 2]),
  guest: z.string().min(1).max(256),
  uuid: z.guid(),
  guestId: z.string().max(256).optional(),
  series: backupName,
  serial: count,
  createdMs: count.max(8e15),
  host: z.string(),
  parent: backupName.optional(),
  level: count.optional(),
  isScheduled: z.boolean().optional(),
  hadGuestAgent: z.boolean().optional(),
  distrustsBitmaps: z.boolean().optional(),
  record: z.object({ epoch: count, serial: count }).optional(),
  disks: z
    .array(
      z.object({
        target: fileName,
        bytes: count,
        place: z.string(),
        shared: z.boolean(),
        ids: z.array(z.string()),
        inode: z.string().exactOptional(),
        method: z.enum(["scan", "audit", "bitmap", "unchanged"]).optional(),
        scannedMs: count.optional(),
        stamps: z.array(z.string()).optional(),
      }),
    )
    .min(1),
  files: z.record(
    fileName,
    z.union([
      z.object({ bytes: count, header: digest, body: digest, tables: digest, sha256: digest.optional() }),
      z.object({ bytes: count, sha256: digest }),
    ]),
  ),
  leftOut: z.array(z.string()),
}) satisfies z.ZodType<Manifest>;

const checkSchema = z.object({ version: z.literal(1), atMs: count, problem: z.string().optional() });
const ownersSchema = z.object({ version: z.literal(1), owners: z.record(z.string(), z.string().nullable()) });

/**
 * Prints each folder and each file that counts, a NUL, and then those files' contents, each below a line with its path.
 * A file that is too large or cannot be read has no contents there, and so does not hide the others.
 */
export const catalogScript = `[ -d "$1" ] || exit 0; cd "$1"
  small() { find -L . -ignore_readdir_race -mindepth 1 -maxdepth 2 "$@"; }
  small \\( -type d -o -name manifest.json -o -name ${suspectFile} \\) -printf '%P %T@\\n'; printf '\\0'
  small -type f \\( -name manifest.json -o -name check.json \\) -size -257k -print0 -o -name ${ownersFile} -size -9M -print0 |
    xargs -0r tail -v -c +1 -- 2>/dev/null || true`;

export function parseCatalog(uuid: string, output: string): Catalog {
  const end = output.indexOf("\0");
  const times = new Map(
    output
      .slice(0, Math.max(0, end))
      .split("\n")
      .map((line) => line.split(" ") as [string, string]),
  );
  const parts = output.slice(end + 1).split(/^==> \.\/(\S+) <==$/m);
  const texts = new Map(parts.flatMap((path, index) => (index % 2 === 1 ? [[path, parts[index + 1] ?? ""]] : [])));
  const read = <Content>(path: string, schema: z.ZodType<Content>) =>
    texts.has(path) ? schema.safeParse(parsed(texts.get(path) as string)).data : undefined;
  const owners = read(ownersFile, ownersSchema)?.owners;
  const backups: Backup[] = [];
  const unreadable: Catalog["unreadable"][number][] = [];
  const unfinished: Catalog["unfinished"][number][] = [];
  for (const [slice, seconds] of times) {
    if (!folderName.test(slice)) continue;
    // A slice would keep the whole output in memory for as long as anything has the name.
    const name = structuredClone(slice);
    const manifest = read(`${name}/manifest.json`, manifestSchema);
    if (manifest?.uuid === uuid) {
      const [check, owner] = [read(`${name}/check.json`, checkSchema), manifest.guestId ?? owners?.[name]];
      backups.push({
        ...manifest,
        name,
        check,
        owner,
        ...(times.has(`${name}/${suspectFile}`) && { isSuspect: true }),
      });
    } else if (times.has(`${name}/manifest.json`)) unreadable.push({ uuid, name, createdMs: timeIn(name) });
    else unfinished.push({ uuid, name, modifiedMs: 1_000 * Number(seconds) });
  }
  return { backups, unreadable, unfinished };
}

export function parsed(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

function timeIn(name: string): number {
  return Date.parse(name.replace(/^(\d{4})(\d\d)(\d\dT\d\d)(\d\d)(\d\d)Z.*/, "$1-$2-$3:$4:$5Z"));
}
