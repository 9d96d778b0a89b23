/**
 * A bitmap does not name what a disk has lost by shrinking, and a disk that has then grown again has its former size.
 * Such a cut would also have changed the last cluster that has data and is not in the bitmap, so that one is compared.
 */
import { closeSync, fstatSync, openSync, readSync } from "node:fs";
import { DamagedFile, entryBytes, type ListFile } from "./block-list.ts";
import { ClusterReader } from "./cluster-reader.ts";
import { clusterBytes, digestBytes, windowBytes, windowClusters } from "./clusters.ts";
import { extentFlags, type NbdAddress, type NbdClient } from "./nbd-client.ts";

const hasData = (digest: Uint8Array) => digest.some((byte) => byte !== 0);

/**
 * Undefined if there is no such cluster.
 * @param lists those of the last backup and its bases, newest first
 */
export async function isEndIntact(source: NbdAddress, map: NbdClient, lists: readonly ListFile[]) {
  const witness = await lastCleanCluster(map, lists);
  if (witness === undefined) return undefined;
  using reader = await ClusterReader.open(source);
  return (await reader.read({ ...witness, count: 1, isZero: false })).clusters.length === 0;
}

async function lastCleanCluster(map: NbdClient, files: readonly ListFile[]) {
  using opened = new DisposableStack();
  const lists = files.toReversed().map((file) => opened.use(new BackwardList(file)));
  const lastWindow = () => Math.max(-1, ...lists.map((list) => list.lastWindow));
  for (let window = lastWindow(); window >= 0; window = lastWindow()) {
    const digests = new Array<Uint8Array | undefined>(windowClusters);
    for (const list of lists) list.take(window, digests);
    const start = window * windowBytes;
    for await (const { offset, bytes, flags } of map.extents(start, Math.min(start + windowBytes, map.bytes))) {
      const [from, to] = [
        Math.floor((offset - start) / clusterBytes),
        Math.ceil((offset + bytes - start) / clusterBytes),
      ];
      if (flags & extentFlags.dirty) digests.fill(undefined, from, to);
    }
    const index = digests.findLastIndex((digest) => digest !== undefined && hasData(digest));
    if (index >= 0 && start + index * clusterBytes < map.bytes)
      return { first: window * windowClusters + index, known: digests[index] };
  }
  return undefined;
}

/** Reads only the end of a list, so it cannot compare the list with its digest. Damage there causes a scan, which does. */
class BackwardList implements Disposable {
  readonly #path: string;
  readonly #descriptor: number;
  #count: number;
  #window = Number.POSITIVE_INFINITY;

  constructor({ path }: ListFile) {
    this.#path = path;
    try {
      this.#descriptor = openSync(path, "r");
    } catch (error) {
      throw (error as NodeJS.ErrnoException).code === "ENOENT" ? new DamagedFile(path) : error;
    }
    this.#count = Math.floor(fstatSync(this.#descriptor).size / entryBytes);
  }

  get lastWindow(): number {
    const window = this.#count === 0 ? -1 : Math.floor(this.#last(1).readUInt32BE(0) / windowClusters);
    if (window >= this.#window) throw new DamagedFile(this.#path);
    return window;
  }

  take(window: number, digests: (Uint8Array | undefined)[]): void {
    this.#window = window;
    const entries = this.#last(Math.min(this.#count, windowClusters));
    for (let at = entries.length - entryBytes; at >= 0; at -= entryBytes, this.#count -= 1) {
      const cluster = entries.readUInt32BE(at);
      if (Math.floor(cluster / windowClusters) !== window) return;
      digests[cluster % windowClusters] = entries.subarray(at + 4, at + 4 + digestBytes);
    }
  }

  #last(count: number): Buffer {
    const entries = Buffer.alloc(count * entryBytes);
    const bytes = readSync(this.#descriptor, entries, 0, entries.length, (this.#count - count) * entryBytes);
    if (bytes !== entries.length) throw new DamagedFile(this.#path);
    return entries;
  }

  [Symbol.dispose](): void {
    closeSync(this.#descriptor);
  }
}
