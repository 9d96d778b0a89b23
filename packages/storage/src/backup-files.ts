/** Recognizes the files of backups. A guest that used one could damage its whole chain, and retention would delete it. */
import { backingChain, childrenNamed, descend, imageFormat, readDisk, type XmlElement } from "@berth/domain-xml";
import { AgentError } from "@berth/runtime/agent-error";
import type { DiskHost } from "./classify.ts";
import { backingChain as headerChain, mountPointOf } from "./inspect.ts";
import { probeName, runProbe } from "./probe-process.ts";

export const backupFileRemedy =
  "Make a copy with `qemu-img convert -O qcow2` and use that, or run `berth restore GUEST --as NAME`.";

/**
 * Every backup has these two files, and one that is being written lies two levels below the fleet's marker. The script
 * follows links, and prints the number of each argument that it recognizes.
 */
const script = `n=0; for file; do
  [ ! -L "$file" ] || file=$(readlink -f -- "$file")
  folder=\${file%/*}
  if [ -e "$folder/../../berth-backups.json" ] || { [ -e "$folder/manifest.json" ] && [ -e "$folder/guest.json" ]; }
  then echo $n; fi
  n=$((n + 1))
done`;

/** Returns the paths that are in the folder of any fleet's backup. Storage that does not respond has none. */
export async function filesOfBackups(paths: readonly string[], host: DiskHost): Promise<readonly string[]> {
  const files = paths.filter((path) => path.startsWith("/") && !path.startsWith("/dev/"));
  const found = [...Map.groupBy(new Set(files), (path) => mountPointOf(path, host))].map(async ([mount, there]) => {
    const output = await runProbe(mount, ["sh", "-c", script, probeName, ...there]);
    const numbers = String(output?.stdout ?? "").split("\n");
    return there.filter((_, index) => numbers.includes(String(index)));
  });
  return (await Promise.all(found)).flat();
}

/** The paths that a periodic check has found outside the backups, and until when it trusts that. */
let cleared = { paths: new Set<string>(), untilMs: 0 };
const clearedMs = 600_000;

/** As {@link filesOfBackups}, but it looks at an ordinary file only every ten minutes. */
export async function knownFilesOfBackups(paths: readonly string[], host: DiskHost): Promise<readonly string[]> {
  if (performance.now() > cleared.untilMs) cleared = { paths: new Set(), untilMs: performance.now() + clearedMs };
  const unknown = paths.filter((path) => !cleared.paths.has(path));
  const found = await filesOfBackups(unknown, host);
  for (const path of unknown) if (!found.includes(path)) cleared.paths.add(path);
  return found;
}

/** Keeps a file of a backup from being used, whatever policy or virsh has defined. */
export async function refuseBackupFiles(...query: Parameters<typeof backupFileOf>): Promise<void> {
  const file = await backupFileOf(...query);
  if (file !== undefined) throw new AgentError("REFUSED", `${file} belongs to a backup`, { remedy: backupFileRemedy });
}

/**
 * Returns a file of a backup that is among the disks, the media and the backing images.
 * @param root a domain, or a device that is to be plugged in
 * @param volumePath resolves a volume of one of libvirt's pools
 */
export async function backupFileOf(
  root: XmlElement,
  host: DiskHost,
  volumePath = async (image: XmlElement) => host.resolveVolume?.(readDisk(image)?.place ?? "")?.place,
): Promise<string | undefined> {
  const disks = root.name === "disk" ? [root] : childrenNamed(descend(root, "devices") ?? root, "disk");
  const pathOf = async (image: XmlElement) =>
    readDisk(image)?.type === "volume" ? volumePath(image).catch(() => undefined) : readDisk(image)?.place;
  const chains = disks.map(async (disk) => {
    const images = [disk, ...backingChain(disk)];
    const stated = await Promise.all(images.map(pathOf));
    const [lowest = disk, path] = [images.at(-1), stated.at(-1)];
    const format = imageFormat(lowest) ?? descend(lowest, "format")?.attributes.get("type");
    const followsHeader = format === "qcow2" && descend(lowest, "backingStore") === undefined && path?.startsWith("/");
    return [...stated, ...((followsHeader && (await headerChain(path ?? "", host))) || [])];
  });
  const paths = (await Promise.all(chains)).flat().filter((path) => path !== undefined);
  return (await filesOfBackups(paths, host))[0];
}
