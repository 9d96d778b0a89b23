/** Reads the structures inside image files, in child processes and once for each version of a file. */
import { dirname } from "node:path";
import type { ImageFile, ImageLayout, ImageReading } from "@berth/records/image-sizes";
import type { DiskHost } from "./classify.ts";
import { mountPointOf } from "./inspect.ts";
import { probeName, runProbe } from "./probe-process.ts";
import { type ByteRange, qcow2Layout, type RangeReader } from "./qcow2-layout.ts";

const sectorBytes = 512;
/** The first read has the header and the first table of each kind, which is all that a small qcow2 image needs. */
const startBytes = { qcow2: 5 * 2 ** 16, raw: 2 * sectorBytes };
const attemptsMax = 4;
const rememberedMax = 10_000;
const script = `file=$1; shift; while [ $# -gt 0 ]; do
  dd if="$file" iflag=skip_bytes,count_bytes,fullblock skip=$1 count=$2 bs=256K status=none || exit 1; shift 2
done`;
const changing = { is: "unknown", why: "it is being written" } as const;

const readings = new Map<string, { readonly version: string; readonly reading: Promise<ImageReading> }>();

class ReadFailure extends Error {
  readonly reading: ImageReading;

  constructor(reading: ImageReading) {
    super("the image file cannot be read");
    this.reading = reading;
  }
}

/** @param isThorough whether a suspect qcow2 file is worth reading all its L2 tables, which can take seconds */
export async function readImage(file: ImageFile, isThorough: boolean, host: DiskHost): Promise<ImageReading> {
  const { path, format, inode, stamp } = file;
  const [key, version] = [`${format} ${isThorough} ${path}`, `${inode} ${stamp.bytes} ${stamp.modifiedMs}`];
  const known = readings.get(key);
  if (known?.version === version) return known.reading;
  const entry = { version, reading: readLayout(file, isThorough, mountPointOf(path, host)) };
  readings.set(key, entry);
  if (readings.size > rememberedMax) readings.delete(readings.keys().next().value as string);
  const reading = await entry.reading;
  if (reading.is !== "read" && readings.get(key) === entry) readings.delete(key);
  return reading;
}

async function readLayout(
  { path, format, stamp }: ImageFile,
  isThorough: boolean,
  mount: string,
): Promise<ImageReading> {
  try {
    for (let [attempt, length] = [0, stamp.bytes]; attempt < attemptsMax; attempt += 1) {
      const file = await openRanges(mount, path, length, startBytes[format]);
      const layout = format === "raw" ? await rawLayout(file) : await qcow2Layout(file, isThorough);
      if (layout === undefined) return { is: "unreadable" };
      // The length may be older than the tables, if it comes from a cache or QEMU is still writing the file.
      length = layout.shortfall?.neededBytes ?? 0;
      if (length === 0 || (await readRanges(mount, path, [{ offset: length - 1, bytes: 1 }])).length === 0)
        return withBackingPath(layout, path);
    }
    return changing;
  } catch (error) {
    if (error instanceof ReadFailure) return error.reading;
    throw error;
  }
}

/**
 * `qemu-img convert` gives a raw file its full length first. A GUID partition table shows whether it has reached the
 * end, because its header names the sector of its copy, which is the last one.
 */
async function rawLayout(file: RangeReader): Promise<ImageLayout> {
  const layout = { is: "read", virtualBytes: file.length } as const;
  if (file.length < 2 * sectorBytes) return layout;
  const [header] = (await file.read([{ offset: sectorBytes, bytes: sectorBytes }])) as [Buffer];
  const offset = sectorBytes * Number(header.readBigUInt64LE(32));
  if (header.toString("latin1", 0, 8) !== "EFI PART" || offset + sectorBytes > file.length) return layout;
  const [copy] = (await file.read([{ offset, bytes: sectorBytes }])) as [Buffer];
  return copy.every((byte) => byte === 0) ? { ...layout, isUnfinished: true } : layout;
}

/** Resolves the name of the backing file. QEMU reaches a name with a protocol over the network. */
function withBackingPath({ backing, ...layout }: ImageLayout, path: string): ImageLayout {
  if (backing === undefined || /^[\w+]+:/.test(backing.path)) return layout;
  const resolved = backing.path.startsWith("/") ? backing.path : `${dirname(path)}/${backing.path}`;
  return { ...layout, backing: { ...backing, path: resolved } };
}

async function openRanges(mount: string, path: string, length: number, firstBytes: number): Promise<RangeReader> {
  const readWhole = async (ranges: readonly ByteRange[]) => {
    const content = ranges.length === 0 ? Buffer.alloc(0) : await readRanges(mount, path, ranges);
    if (content.length < ranges.reduce((sum, { bytes }) => sum + bytes, 0)) throw new ReadFailure(changing);
    return content;
  };
  const start = await readWhole([{ offset: 0, bytes: Math.min(length, firstBytes) }]);
  const isInStart = ({ offset, bytes }: ByteRange) => bytes === 0 || offset + bytes <= start.length;
  return {
    length,
    async read(ranges) {
      const content = await readWhole(ranges.filter((range) => !isInStart(range)));
      let at = 0;
      return ranges.map((range) => {
        if (isInStart(range)) return start.subarray(range.offset, range.offset + range.bytes);
        at += range.bytes;
        return content.subarray(at - range.bytes, at);
      });
    },
  };
}

/** Returns the bytes of all ranges in a row, without those that the file lacks. */
async function readRanges(mount: string, path: string, ranges: readonly ByteRange[]): Promise<Buffer> {
  const operands = ranges.flatMap(({ offset, bytes }) => [String(offset), String(bytes)]);
  const output = await runProbe(mount, ["sh", "-c", script, probeName, path, ...operands]);
  if (output === undefined) throw new ReadFailure({ is: "unknown", why: `${mount} does not respond` });
  const why = output.stderr.trim().split(": ").at(-1) ?? "";
  if (why === "Permission denied") throw new ReadFailure({ is: "unreadable" });
  // dd reports an offset beyond the end of the file, or beyond what its file system allows, as one it cannot skip to.
  if (why === "" || output.stderr.includes("cannot skip")) return output.stdout;
  throw new ReadFailure({ is: "unknown", why });
}
