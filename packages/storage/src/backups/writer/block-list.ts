/**
 * The file `TARGET.blocks` lists the clusters that a backup's image stores, in ascending order. Each entry has the
 * cluster's number in 32 bits, and its digest. A later backup compares with these lists, and so reads no old image.
 */
import { createHash } from "node:crypto";
import { closeSync, openSync, readSync } from "node:fs";
import { digestBytes, windowClusters } from "./clusters.ts";

export const entryBytes = 4 + digestBytes;

export interface ListFile {
  readonly path: string;
  readonly sha256: string;
}

export class DamagedFile extends Error {
  constructor(path: string) {
    super(`${path} is missing or damaged`);
  }
}

export class BlockListReader {
  readonly #file: ListFile;
  readonly #descriptor: number;
  readonly #digest = createHash("sha256");
  readonly #buffer = Buffer.allocUnsafeSlow(entryBytes * 4_096);
  #at = 0;
  #filled = 0;
  #hasEnded = false;

  constructor(file: ListFile) {
    this.#file = file;
    try {
      this.#descriptor = openSync(file.path, "r");
    } catch (error) {
      throw (error as NodeJS.ErrnoException).code === "ENOENT" ? this.#damage() : error;
    }
  }

  /** The window of the next entry. It is infinite only once the whole list has matched its digest. */
  get nextWindow(): number {
    if (this.#at === this.#filled) this.#fill();
    return this.#hasEnded ? Number.POSITIVE_INFINITY : Math.floor(this.#buffer.readUInt32BE(this.#at) / windowClusters);
  }

  /** Visits the entries of a window. @param visit gets the cluster's index in the window, and the place of its digest */
  take(window: number, visit: (index: number, digests: Buffer, at: number) => void): void {
    for (; this.nextWindow <= window; this.#at += entryBytes) {
      if (this.nextWindow < window) throw this.#damage();
      visit(this.#buffer.readUInt32BE(this.#at) % windowClusters, this.#buffer, this.#at + 4);
    }
  }

  #fill(): void {
    if (this.#hasEnded) return;
    [this.#at, this.#filled] = [0, 0];
    for (let count = -1; count !== 0 && this.#filled < this.#buffer.length; this.#filled += count)
      count = readSync(this.#descriptor, this.#buffer, this.#filled, this.#buffer.length - this.#filled, null);
    this.#digest.update(this.#buffer.subarray(0, this.#filled));
    if (this.#filled % entryBytes !== 0) throw this.#damage();
    if (this.#filled > 0) return;
    this.#hasEnded = true;
    closeSync(this.#descriptor);
    if (this.#digest.digest("hex") !== this.#file.sha256) throw this.#damage();
  }

  #damage(): DamagedFile {
    return new DamagedFile(this.#file.path);
  }
}
