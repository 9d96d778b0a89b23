/** Reads clusters from an export, and compresses those whose digests differ from the ones that a backup's base has. */
import { hash } from "node:crypto";
import { constants, zstdCompressSync } from "node:zlib";
import { clusterBytes, digestBytes } from "./clusters.ts";
import { type NbdAddress, NbdClient } from "./nbd-client.ts";

export const batchClustersMax = 32;
/** QEMU maps fresh memory for each larger request, which doubles its CPU time. */
const requestBytes = 4 * clusterBytes;

/** Consecutive clusters of one window. */
export interface Batch {
  readonly first: number;
  readonly count: number;
  /** The export has reported that all of them are zeros. */
  readonly isZero: boolean;
  /** Their digests in the base. Without them, every cluster is stored. */
  readonly known: Uint8Array | undefined;
}

export interface ReadBatch {
  /** Of every cluster of the batch. */
  readonly digests: Uint8Array;
  /** The clusters to store, with the length of each one's frame. A cluster of zeros has no frame. */
  readonly clusters: readonly number[];
  readonly lengths: readonly number[];
  readonly frames: Uint8Array<ArrayBuffer>;
}

/** QEMU checks a frame's checksum at each read. It would not notice damage to a cluster that is stored as it is. */
const zstdOptions = {
  params: { [constants.ZSTD_c_compressionLevel]: 1, [constants.ZSTD_c_checksumFlag]: 1 },
  pledgedSrcSize: clusterBytes,
  chunkSize: clusterBytes + 512,
};
const zeros = Buffer.alloc(clusterBytes);

export class ClusterReader implements Disposable {
  readonly #client: NbdClient;
  readonly #data = Buffer.allocUnsafeSlow(batchClustersMax * clusterBytes);

  private constructor(client: NbdClient) {
    this.#client = client;
  }

  static async open(source: NbdAddress): Promise<ClusterReader> {
    return new ClusterReader(await NbdClient.open(source));
  }

  async read({ first, count, isZero, known }: Batch): Promise<ReadBatch> {
    const bytes = isZero ? 0 : Math.min(count * clusterBytes, this.#client.bytes - first * clusterBytes);
    for (let at = 0; at < bytes; at += requestBytes)
      await this.#client.read(first * clusterBytes + at, this.#data.subarray(at, Math.min(at + requestBytes, bytes)));
    if (!isZero) this.#data.fill(0, bytes, count * clusterBytes);
    const digests = Buffer.alloc(count * digestBytes);
    const [clusters, frames]: [number[], Uint8Array[]] = [[], []];
    for (let index = 0; index < count; index += 1) {
      const data = this.#data.subarray(index * clusterBytes, (index + 1) * clusterBytes);
      const [hasData, at] = [!isZero && !data.equals(zeros), index * digestBytes];
      if (hasData) hash("sha256", data, "buffer").copy(digests, at, 0, digestBytes);
      if (known !== undefined && digests.compare(known, at, at + digestBytes, at, at + digestBytes) === 0) continue;
      clusters.push(first + index);
      frames.push(hasData ? zstdCompressSync(data, zstdOptions) : zeros.subarray(0, 0));
    }
    const lengths = frames.map(({ length }) => length);
    // This buffer is not from Node's pool, so that a thread can hand it over without a copy.
    const joined = Buffer.allocUnsafeSlow(lengths.reduce((sum, length) => sum + length, 0));
    for (let [index, at] = [0, 0]; index < frames.length; at += lengths[index++] as number)
      joined.set(frames[index] as Uint8Array, at);
    return { digests, clusters, lengths, frames: joined };
  }

  [Symbol.dispose](): void {
    this.#client[Symbol.dispose]();
  }
}
