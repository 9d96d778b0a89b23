/** The two logical volumes of a replica: one for its data, and one for DRBD's metadata. */
import { existsSync, rmdirSync, rmSync } from "node:fs";
import { attempt } from "../kernel-files.ts";
import { configWithoutGuests, lvmTool } from "../lvm/device-filter.ts";
import { runTool, ToolError } from "../run-tool.ts";
import { marksIn, markText, type VolumeMark } from "./owner-mark.ts";

export interface ReplicaPlace {
  readonly name: string;
  readonly pool: { readonly group: string };
}

/** The beginnings of a replica's LVM tags. The digit is the version of the format. */
const [fleetTag, markTag] = ["berth-fleet-1=", "berth-mark-1="];
const mebibyte = 2 ** 20;

export async function lvm(command: string, ...args: readonly string[]): Promise<string> {
  return runTool(["lvm", command, ...(await configWithoutGuests()), ...args], { ...lvmTool, timeoutMs: 120_000 });
}

/** What a replica of this size takes from its group. */
export function allocatedBytes(bytes: number, extentBytes = 1): number {
  return (Math.ceil(bytes / extentBytes) + Math.ceil(metadataBytes(bytes) / extentBytes)) * extentBytes;
}

/** The bitmap has one bit for 4 KiB. */
export function metadataBytes(bytes: number): number {
  return (Math.ceil(bytes / 32_768 / mebibyte) + 1) * mebibyte;
}

/** An operator can search for the first tag. The second is encoded, because a tag may have only a few characters. */
export function tagOptions(mark: VolumeMark): string[] {
  return [fleetTag + mark.fleet, markTag + Buffer.from(markText(mark)).toString("base64url")].map(
    (tag) => `--addtag=${tag}`,
  );
}

export function dataPath({ name, pool: { group } }: ReplicaPlace): string {
  return `/dev/${group}/${name}`;
}

export async function removeVolumes({ name, pool: { group } }: ReplicaPlace): Promise<void> {
  const present = await volumesIn(group);
  for (const volume of [`${name}-meta`, `${name}-draft`, name])
    if (present.has(volume)) await lvm("lvremove", "--yes", `${group}/${volume}`);
}

export function isMapped(replica: ReplicaPlace): boolean {
  return existsSync(dataPath(replica)) || existsSync(`${dataPath(replica)}-meta`);
}

/** DRBD notices a dead disk only when it uses it. A read that hangs or fails otherwise proves nothing. */
export function hasReadError(replica: ReplicaPlace): Promise<boolean> {
  const script = 'for each; do dd if="$each" of=/dev/null bs=4096 count=1 iflag=direct status=none || exit; done';
  const paths = [dataPath(replica), `${dataPath(replica)}-meta`].filter((path) => existsSync(path));
  return runTool(["sh", "-c", script, "sh", ...paths], { timeoutMs: 60_000 }).then(
    () => false,
    (error: unknown) => error instanceof ToolError && error.output.includes("Input/output error"),
  );
}

/**
 * Deactivates the volumes on a dead disk, which LVM cannot do without that disk. Their mappings and links would keep
 * `vgcreate` from using the group's name. It writes to no disk, and the kernel refuses it for a volume that is open.
 */
export async function unmap({ name, pool: { group } }: ReplicaPlace): Promise<void> {
  for (const volume of [name, `${name}-meta`]) {
    const mapping = [group, volume].map((part) => part.replaceAll("-", "--")).join("-");
    if (existsSync(`/dev/mapper/${mapping}`))
      await runTool(["dmsetup", "remove", "--retry", mapping], { package: "dmsetup", timeoutMs: 60_000 });
    rmSync(`/dev/${group}/${volume}`, { force: true });
  }
  attempt(() => rmdirSync(`/dev/${group}`));
}

/** Reads below DRBD, so it works on a secondary too. */
export async function digestOf(replica: ReplicaPlace, offset: number, bytes: number): Promise<string> {
  const read = 'dd if="$1" skip="$2" count="$3" bs=1M iflag=direct,skip_bytes,count_bytes status=none';
  // A pipeline hides the failure of its first command.
  const script = `exec 3>&1; { ${read} 2>&3 || echo failed >&3; } | nice -n 20 b2sum`;
  const path = dataPath(replica);
  const output = await runTool(["sh", "-c", script, "sh", path, String(offset), String(bytes)], { timeoutMs: 600_000 });
  const digest = /^[\da-f]{128}(?= +-\n$)/.exec(output)?.[0];
  if (digest === undefined) throw new ToolError(`${path} cannot be read`, 1, output.split("\n")[0]);
  return digest;
}

export async function report(command: "vgs" | "lvs", fields: string, group: string): Promise<string[][]> {
  const text = await lvm(command, "--noheadings", "--units=b", "--nosuffix", `--options=${fields}`, group);
  return text.split("\n").flatMap((line) => (line.trim() === "" ? [] : [line.trim().split(/\s+/)]));
}

const listings = new Map<string, { running: Promise<unknown>; next?: ReturnType<typeof listVolumes> | undefined }>();

/** Callers that arrive during one listing share the next, so that a question about 50 volumes runs LVM twice. */
export function volumesIn(group: string): ReturnType<typeof listVolumes> {
  const queue = listings.get(group) ?? { running: Promise.resolve() };
  listings.set(group, queue);
  if (queue.next !== undefined) return queue.next;
  const next = queue.running.then(() => {
    queue.next = undefined;
    return listVolumes(group);
  });
  return Object.assign(queue, { next, running: next.catch(() => {}) }).next;
}

/** The ninth attribute is `p` if a disk of the volume is missing. */
async function listVolumes(group: string) {
  const rows = await report("lvs", "lv_name,lv_size,lv_attr,lv_tags", group);
  return new Map(
    rows.map(([name = "", size, attributes = "", tags = ""]) => {
      const tagged = (prefix: string) =>
        tags
          .split(",")
          .find((each) => each.startsWith(prefix))
          ?.slice(prefix.length);
      const [mark] = marksIn(Buffer.from(tagged(markTag) ?? "", "base64url").toString());
      return [name, { bytes: Number(size), isWhole: attributes[8] !== "p", fleet: tagged(fleetTag), mark }];
    }),
  );
}
