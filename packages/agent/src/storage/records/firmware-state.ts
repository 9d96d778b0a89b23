/**
 * Reads and installs a guest's UEFI variables and TPM state. libvirt keeps both on the host's local disk, so a failover
 * would otherwise start with blank ones. This process never accesses such state on shared storage.
 */
import { access, chmod, chown, constants, mkdir, open, readdir, rename, rm, stat, writeFile } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { promisify } from "node:util";
import { gunzip, gzip } from "node:zlib";
import type { FirmwareLocation } from "@berth/domain-xml";
import type { FoundFirmware } from "@berth/records/disks";
import type { RecordedFirmware } from "@berth/records/state-record";
import { readBytesAsync } from "@berth/runtime/state/read-file";
import { type DiskHost, inspectDisks } from "@berth/storage";

/** Limit on a decompressed file. AArch64's variable store takes 64 MiB. */
const fileBytesMax = 128 * 1024 * 1024;
/** Limit on the compressed and encoded state per path, so that a record fits into one notice. */
const encodedMax = 180_000;
/** Not copied: swtpm's lock, its unfinished writes, and volatile migration state that must not resume at boot. */
export const transientTpmFile = /^\.|^TMP|\.volatilestate$/;

export async function inspectFirmware(
  locations: readonly FirmwareLocation[],
  host: DiskHost,
  self: string,
): Promise<readonly FoundFirmware[]> {
  const sources = locations.map(({ path }) => ({ type: "file", place: path, servers: [] }));
  const inspected = (await inspectDisks(sources, host, self)).map(async (here) => {
    if (here.shared || here.path === undefined || here.status.is === "unknown") return here;
    const directory = await readOnlyDirectory(dirname(here.path));
    return directory === undefined ? here : { ...here, readOnlyDirectory: directory };
  });
  return Promise.all(inspected);
}

/** For a directory that does not exist, its closest existing ancestor is checked. */
function readOnlyDirectory(directory: string): Promise<string | undefined> {
  return access(directory, constants.W_OK).then(
    () => undefined,
    ({ code }: NodeJS.ErrnoException) => (code === "ENOENT" ? readOnlyDirectory(dirname(directory)) : directory),
  );
}

/** Skips paths that do not exist yet. An entry without `files` is on shared storage, too large or unreadable. */
export async function readFirmware(
  locations: readonly FirmwareLocation[],
  host: DiskHost,
  self: string,
): Promise<RecordedFirmware[]> {
  const inspected = await inspectFirmware(locations, host, self);
  const entries = locations.map(async (location, index): Promise<RecordedFirmware[]> => {
    const here = inspected[index];
    if (here === undefined || here.status.is === "missing") return [];
    const { shared, ids, inode } = here;
    const files = shared ? undefined : await readFiles(location).catch(() => undefined);
    return [{ ...location, shared, ids, ...(inode !== undefined && { inode }), ...(files && { files }) }];
  });
  return (await Promise.all(entries)).flat();
}

async function readFiles({ path, isDirectory }: FirmwareLocation): Promise<Record<string, string> | undefined> {
  const names = isDirectory ? (await readdir(path)).filter((name) => !transientTpmFile.test(name)).sort() : undefined;
  const files: Record<string, string> = {};
  for (const file of names?.map((name) => join(path, name)) ?? [path]) {
    files[basename(file)] = (await promisify(gzip)(await readBytesAsync(file, "state"))).toString("base64");
    // QEMU and swtpm do not sync. `hasOriginal` assumes that even a power cut leaves no original older than its record.
    await sync(file);
  }
  if (isDirectory) await sync(path);
  return JSON.stringify(files).length > encodedMax ? undefined : files;
}

/** Atomic and durable. The previous state is kept as `PATH.replaced`, overwriting any older backup. */
export async function installFirmware({ path, isDirectory, files = {} }: RecordedFirmware): Promise<void> {
  const [parent, draft, replaced] = [dirname(path), `${path}.new`, `${path}.replaced`];
  await makeSearchableDirectory(parent);
  await rm(draft, { recursive: true, force: true });
  if (isDirectory) await mkdir(draft, { mode: 0o700 });
  for (const [name, data] of Object.entries(files)) {
    const contents = await promisify(gunzip)(Buffer.from(data, "base64"), { maxOutputLength: fileBytesMax });
    await writeFile(isDirectory ? join(draft, name) : draft, contents, { mode: 0o600, flush: true });
  }
  if (isDirectory) await sync(draft);
  const before = await stat(path).catch(() => undefined);
  // libvirt sets the owner of TPM files at each start, but that of the UEFI variables only with `dynamic_ownership`.
  const { uid, gid } = before ?? (await stat(parent));
  if (!isDirectory) await chown(draft, uid, gid);
  if (before !== undefined) {
    await rm(replaced, { recursive: true, force: true });
    await rename(path, replaced);
  }
  await rename(draft, path);
  await sync(parent);
}

/** Returns the new path. Its time stamp keeps it from replacing the state of a yet earlier guest. */
export async function setFirmwareAside(path: string): Promise<string> {
  const kept = `${path}.former-${new Date().toISOString().replaceAll(":", "")}`;
  await rename(path, kept);
  await sync(dirname(path));
  return kept;
}

/** Creates directories with mode 0711. QEMU and swtpm run as other users, whom the agent's umask would shut out. */
async function makeSearchableDirectory(directory: string): Promise<void> {
  const outermost = await mkdir(directory, { recursive: true });
  for (let made = directory; outermost !== undefined && made.length >= outermost.length; made = dirname(made)) {
    await chmod(made, 0o711);
    await sync(dirname(made));
  }
}

async function sync(path: string): Promise<void> {
  const handle = await open(path);
  await handle.sync().finally(() => handle.close());
}
