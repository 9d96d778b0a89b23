import { closeSync, fstatSync, openSync, readSync, truncateSync, writeFileSync } from "node:fs";

const sectorBytes = 512;
/** Enough for three hours of writes. The file is sparse. */
const diskBytes = 64 << 20;

/** The range of sequence numbers that one boot of a guest wrote. */
export interface WritingBoot {
  readonly host: string;
  readonly first: number;
  readonly last: number;
}

/** Boots are in write order. `faults` is empty if only one copy wrote at a time and no write landed late. */
export interface DiskRecord {
  readonly boots: readonly WritingBoot[];
  readonly faults: readonly string[];
}

export function makeDisk(path: string): void {
  writeFileSync(path, "");
  truncateSync(path, diskBytes);
}

/** Reads a disk that a guest may still be writing to. Writes made after the read began are not checked. */
export function readDisk(path: string): DiskRecord {
  const file = openSync(path, "r");
  try {
    const before = readHead(file);
    // Sectors beyond the head are empty unless the head moved backward, which a few minutes' worth of them reveals.
    const sectors = Math.min(fstatSync(file).size / sectorBytes, before + 4_096);
    const image = Buffer.alloc(sectors * sectorBytes);
    readSync(file, image, 0, image.length, 0);
    return diskRecordOf(image, { before, after: readHead(file) });
  } finally {
    closeSync(file);
  }
}

/** Returns the last sequence number written, which sector 0 holds. */
function readHead(file: number): number {
  const head = Buffer.alloc(sectorBytes);
  readSync(file, head, 0, sectorBytes, 0);
  return head.readUInt32LE(0);
}

/** Analyzes a disk image. `head` is the last sequence number before and after the image was read. */
export function diskRecordOf(
  image: Buffer,
  head = { before: image.readUInt32LE(0), after: image.readUInt32LE(0) },
): DiskRecord {
  const boots: { host: string; first: number; last: number }[] = [];
  const faults: string[] = [];
  let foreignWrites = 0;
  for (let number = 1; number * sectorBytes < image.length; number += 1) {
    const at = number * sectorBytes;
    const host = `h${image.readUInt8(at + 4)}`;
    const first = image.readUInt32LE(at + 8);
    if (image.readUInt32LE(at) === 0) {
      if (number <= head.before) faults.push(`write ${number} is lost`);
      continue;
    }
    if (number > head.after + 1)
      faults.push(`write ${number} by ${host} is there, but the last one is ${head.after}: it went back`);
    const open = boots.at(-1);
    if (open?.host === host && open.first === first) open.last = number;
    else {
      if (first !== number)
        faults.push(`write ${number} is ${host}'s, whose boot began at ${first}: another boot came between`);
      boots.push({ host, first, last: number });
      foreignWrites = 0;
    }
    if (image.readUInt32LE(at + 12) > foreignWrites) {
      foreignWrites = image.readUInt32LE(at + 12);
      if (foreignWrites === 1)
        faults.push(`before write ${number} ${host} found that another copy had written since its last one`);
    }
  }
  return { boots, faults };
}
