/** This file is outside LevelDB: if it exists while LevelDB's directory is missing or empty, records were lost. */
import { writeFile } from "node:fs/promises";
import { checksummedLine, readChecksummedLine } from "@berth/runtime/state/checksummed-line";
import { readBytesAsync } from "@berth/runtime/state/read-file";

export interface StoreMarker {
  readonly schema: number;
  readonly diskId: string;
}

export type MarkerReading = { readonly kind: "marker"; readonly marker: StoreMarker } | { readonly kind: "damaged" };

/** Writes the marker of a new store. The caller syncs the directory. File system errors propagate. */
export async function writeMarker(path: string, marker: StoreMarker): Promise<void> {
  await writeFile(path, `${checksummedLine(JSON.stringify(marker))}\n`, { mode: 0o600, flag: "wx", flush: true });
}

/** Reads the marker. File system errors propagate, including ENOENT. */
export async function readMarker(path: string): Promise<MarkerReading> {
  const text = readChecksummedLine((await readBytesAsync(path, "state")).toString("latin1").replace(/\n$/, ""));
  return text === undefined ? { kind: "damaged" } : { kind: "marker", marker: JSON.parse(text) as StoreMarker };
}
