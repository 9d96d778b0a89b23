/**
 * The file that says "there is a store here", beside level and not in it. Where level's folder is gone or empty although
 * this file exists, records were lost; where neither exists, this disk never had a store.
 */
import { writeFile } from "node:fs/promises";
import { checksummedLine, readChecksummedLine } from "@berth/runtime/state/checksummed-line";
import { readBytesAsync } from "@berth/runtime/state/read-file";

export interface StoreMarker {
  readonly schema: number;
  readonly diskId: string;
}

export type MarkerReading = { readonly kind: "marker"; readonly marker: StoreMarker } | { readonly kind: "damaged" };

/** Writes the marker of a store that is being founded. The caller syncs. Throws what the file system throws. */
export async function writeMarker(path: string, marker: StoreMarker): Promise<void> {
  await writeFile(path, `${checksummedLine(JSON.stringify(marker))}\n`, { mode: 0o600, flag: "wx", flush: true });
}

/** Reads the marker. Throws what the file system throws, ENOENT included. */
export async function readMarker(path: string): Promise<MarkerReading> {
  const text = readChecksummedLine((await readBytesAsync(path, "state")).toString("latin1").replace(/\n$/, ""));
  return text === undefined ? { kind: "damaged" } : { kind: "marker", marker: JSON.parse(text) as StoreMarker };
}
