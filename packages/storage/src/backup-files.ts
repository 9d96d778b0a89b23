/** Recognizes the files of backups. A guest that used one could damage its whole chain, and retention would delete it. */
import { folderName } from "@berth/records/backups/catalog";
import { type DiskHost, locatePath } from "./classify.ts";
import { mountPointOf } from "./inspect.ts";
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

/** Tells from the path alone, and from links on local disks, whether a file is likely to be one of a backup. */
export function hasBackupFolderName(path: string, host: DiskHost): boolean {
  return folderName.test(locatePath(path, host)?.path.split("/").at(-2) ?? "");
}
