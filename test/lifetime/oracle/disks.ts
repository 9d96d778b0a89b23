/** Reads the files of the share. Write number N fills the sector N of a disk with ones. */
import { execFile } from "node:child_process";
import { readdirSync, readFileSync, statSync } from "node:fs";
import { promisify } from "node:util";

export const sectorBytes = 512;
export const diskBytes = 4 * 2 ** 20;
/** The template's marker is in its last sector, where a truncation destroys it. */
export const templateWrite = diskBytes / sectorBytes - 1;

/** Returns a version of each file, which changes when the file is written or replaced. */
export function listFiles(directory: string): Map<string, string> {
  const files = new Map<string, string>();
  for (const name of readdirSync(directory, { recursive: true, encoding: "utf8" })) {
    const path = `${directory}/${name}`;
    const status = statSync(path, { throwIfNoEntry: false });
    if (status?.isFile()) files.set(path, `${status.ino} ${status.size} ${status.mtimeMs}`);
  }
  return files;
}

/** Returns the numbers of the writes that an image and its backing chain contain. */
export async function writesIn(image: string): Promise<Set<number>> {
  const copy = "/run/image-copy";
  await promisify(execFile)("qemu-img", ["convert", "-U", "-O", "raw", image, copy]);
  const bytes = readFileSync(copy);
  const writes = new Set<number>();
  for (let sector = 1; sector <= templateWrite; sector++) if (bytes[sector * sectorBytes] === 1) writes.add(sector);
  return writes;
}

export async function sizeOf(image: string): Promise<number> {
  const { stdout } = await promisify(execFile)("qemu-img", ["info", "-U", "--output=json", image]);
  return JSON.parse(stdout)["virtual-size"];
}
