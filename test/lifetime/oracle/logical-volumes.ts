/** Reads LVM's logical volumes from the file that holds their group's only physical volume. */
import { closeSync, openSync, readSync } from "node:fs";
import { diskBytes, sectorBytes } from "./disks.ts";

const metadataOffset = 4096;

/** Returns the first extent of each logical volume. A disk without a group has none. */
export function readLogicalVolumes(file: string, offset: number): Map<string, Buffer> {
  const descriptor = openSync(file, "r");
  const read = (position: number, bytes: number) => {
    const data = Buffer.alloc(bytes);
    readSync(descriptor, data, 0, bytes, offset + position);
    return data;
  };
  try {
    const header = read(metadataOffset, sectorBytes);
    if (!header.includes("LVM2")) return new Map();
    const [areaBytes = 0, start = 0, bytes = 0] = [32, 40, 48].map((at) => Number(header.readBigUInt64LE(at)));
    // The area is a ring, which continues after the header.
    const head = Math.min(bytes, areaBytes - start);
    const text = `${read(metadataOffset + start, head)}${read(metadataOffset + sectorBytes, bytes - head)}`;
    const [firstSector, extentSectors] = [/pe_start = (\d+)/, /extent_size = (\d+)/].map((field) =>
      Number(field.exec(text)?.[1]),
    );
    const volumes = text.split("logical_volumes {")[1]?.matchAll(/^([\w-]+) \{\nid.*?"pv0", (\d+)/gms) ?? [];
    const dataOf = (extent: number) =>
      read(sectorBytes * (Number(firstSector) + extent * Number(extentSectors)), diskBytes);
    return new Map([...volumes].map(([, name = "", extent]) => [name, dataOf(Number(extent))]));
  } finally {
    closeSync(descriptor);
  }
}
