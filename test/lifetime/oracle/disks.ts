/** Reads the images of the storage. Write number N fills the sector N of a disk with ones. */
import { execFile } from "node:child_process";
import { readdirSync, readFileSync, statSync } from "node:fs";
import { basename } from "node:path";
import { promisify } from "node:util";

export const sectorBytes = 512;
export const diskBytes = 4 * 2 ** 20;
/** The template's marker is in its last sector, where a truncation destroys it. */
export const templateWrite = diskBytes / sectorBytes - 1;

/** A file of the share, or a volume of Ceph or DRBD. */
export interface Image {
  /** It changes when the image is written or replaced. */
  readonly version: string;
  readonly pool: string | undefined;
}

export interface Images {
  list(): Promise<Map<string, Image>>;
  /** Returns the numbers of the writes that an image and its backing chain contain, as a guest on `host` sees them. */
  writesIn(image: string, host: string): Promise<Set<number>>;
  sizeOf(image: string): Promise<number>;
}

/** A path, or an address that `qemu-img` reaches when it runs through the wrapper. */
type Source = string | { readonly url: string; readonly wrapper: readonly string[] };

export function volumeName(image: string): string {
  return basename(image.replace(/\/0$/, ""), ".qcow2");
}

/** Returns the model's name for an image that Berth has printed. */
export function imageAt(place: string): string {
  return place.startsWith("/") ? place : `rbd:${/\w+\/[\w-]+$/.exec(place)}`;
}

/** UEFI variables are checked by their contents, and a barrier comes and goes with each change of them. */
export const isOfFirmware = (path: string) => /_VARS|\.berth-switch/.test(path);

/** A file in a subdirectory belongs to the pool of that name. */
export function listFiles(directory: string): Map<string, Image> {
  const files = new Map<string, Image>();
  for (const name of readdirSync(directory, { recursive: true, encoding: "utf8" })) {
    const path = `${directory}/${name}`;
    const status = statSync(path, { throwIfNoEntry: false });
    const pool = /^[^/]+(?=\/)/.exec(name)?.[0];
    if (status?.isFile() && !isOfFirmware(name))
      files.set(path, { version: `${status.ino} ${status.size} ${status.mtimeMs}`, pool });
  }
  return files;
}

export function writesOf(data: Buffer): Set<number> {
  const writes = new Set<number>();
  for (let sector = 1; sector <= templateWrite; sector++) if (data[sector * sectorBytes] === 1) writes.add(sector);
  return writes;
}

async function qemuImg(before: readonly string[], source: Source, ...after: readonly string[]): Promise<string> {
  const { url, wrapper } = typeof source === "string" ? { url: source, wrapper: [] } : source;
  const [program = "", ...words] = [...wrapper, "qemu-img", ...before, "-U", url, ...after];
  return (await promisify(execFile)(program, words)).stdout;
}

export async function writesIn(image: Source): Promise<Set<number>> {
  const copy = "/run/image-copy";
  await qemuImg(["convert", "-O", "raw"], image, copy);
  return writesOf(readFileSync(copy));
}

export async function sizeOf(image: Source): Promise<number> {
  return JSON.parse(await qemuImg(["info", "--output=json"], image))["virtual-size"];
}
