/**
 * Writes a qcow2 image in one pass, as `docs/interop/qcow2.rst` of QEMU describes it. Each L2 table and each block of
 * reference counts follows the data that it describes, so that none stays in memory. The header is written last.
 */
import { createHash, hash } from "node:crypto";
import { clusterBytes, clustersIn, windowClusters } from "./clusters.ts";
import { OutputFile } from "./output-file.ts";

/** SHA-256 digests. `body` is of all that follows the header's cluster, and `tables` of the L2 tables and then L1. */
export interface ImageDigests {
  readonly bytes: number;
  readonly header: string;
  readonly body: string;
  readonly tables: string;
}

export const headerFields = { l1Entries: 36, l1Offset: 40 } as const;
const countsPerBlock = clusterBytes / 2;
/** The flags in the upper word of an entry. */
const [onlyReference, compressed] = [2 ** 31, 2 ** 30];
const readsAsZeros = 1;

export class Qcow2File {
  readonly #file: OutputFile;
  readonly #diskBytes: number;
  readonly #l1: Buffer;
  readonly #l2 = Buffer.alloc(clusterBytes);
  #window: number | undefined;
  readonly #tables = createHash("sha256");
  /** The blocks of reference counts that are not written yet, by their number, and the places of the written ones. */
  readonly #counts = new Map<number, Uint16Array>();
  readonly #countsAt: number[] = [];

  constructor(path: string, diskBytes: number) {
    this.#file = new OutputFile(path, clusterBytes);
    this.#diskBytes = diskBytes;
    this.#l1 = Buffer.alloc(clusterBytes * Math.max(1, clustersIn(8 * this.#l1Entries)));
    this.#reference(0, clusterBytes);
  }

  get #l1Entries(): number {
    return Math.ceil(clustersIn(this.#diskBytes) / windowClusters);
  }

  /**
   * Adds clusters of one window, which follow all earlier ones.
   * @param lengths of the zstd frame of each cluster in `frames`. A cluster of zeros has none.
   */
  async add(clusters: ArrayLike<number>, lengths: ArrayLike<number>, frames: Uint8Array): Promise<void> {
    const window = Math.floor((clusters[0] as number) / windowClusters);
    if (window !== this.#window) this.#endWindow();
    this.#window = window;
    for (let [index, at] = [0, this.#file.end]; index < clusters.length; index += 1) {
      const [entry, length] = [8 * ((clusters[index] as number) % windowClusters), lengths[index] as number];
      const furtherSectors = Math.floor((at + length - 1) / 512) - Math.floor(at / 512);
      if (length === 0) writeEntry(this.#l2, entry, 0, readsAsZeros);
      else writeEntry(this.#l2, entry, compressed + furtherSectors * 2 ** 22, at);
      this.#reference(at, length);
      at += length;
    }
    this.#file.append(frames);
    await this.#file.throttle();
  }

  /** @param backing the name of the qcow2 file that has the other clusters */
  async finish(backing: string | undefined): Promise<ImageDigests> {
    this.#endWindow();
    this.#tables.update(this.#l1);
    const l1At = this.#appendClusters(this.#l1);
    const { tableAt, tableClusters } = this.#appendLastCounts();
    const header = Buffer.alloc(clusterBytes);
    const [headerBytes, backingAt, zstd] = [112, 256, 1];
    header.write("QFI\xfb", "latin1");
    header.writeUInt32BE(3, 4);
    header.writeUInt32BE(Math.log2(clusterBytes), 20);
    writeEntry(header, 24, 0, this.#diskBytes);
    header.writeUInt32BE(this.#l1Entries, headerFields.l1Entries);
    writeEntry(header, headerFields.l1Offset, 0, l1At);
    writeEntry(header, 48, 0, tableAt);
    header.writeUInt32BE(tableClusters, 56);
    // The incompatible feature "compression type", and counts of 16 bits.
    writeEntry(header, 72, 0, 2 ** 3);
    header.writeUInt32BE(4, 96);
    header.writeUInt32BE(headerBytes, 100);
    header.writeUInt8(zstd, 104);
    if (backing !== undefined) {
      writeEntry(header, 8, 0, backingAt);
      header.writeUInt32BE(header.write(backing, backingAt), 16);
      const backingFormatExtension = 0xe2792aca;
      header.writeUInt32BE(backingFormatExtension, headerBytes);
      header.writeUInt32BE(header.write("qcow2", headerBytes + 8), headerBytes + 4);
    }
    const [bytes, tables] = [this.#file.end, this.#tables.digest("hex")];
    return { bytes, header: hash("sha256", header), body: await this.#file.finish(header), tables };
  }

  #endWindow(): void {
    if (this.#window === undefined) return;
    this.#tables.update(this.#l2);
    writeEntry(this.#l1, 8 * this.#window, onlyReference, this.#appendClusters(this.#l2));
    this.#l2.fill(0);
    this.#window = undefined;
    while ((this.#countsAt.length + 1) * countsPerBlock * clusterBytes <= this.#file.end)
      this.#countsAt.push(this.#appendClusters(this.#takeCounts(this.#countsAt.length)));
  }

  /** These blocks and their table also count themselves. */
  #appendLastCounts() {
    const [first, written] = [this.#file.end / clusterBytes, this.#countsAt.length];
    let blocks = written + 1;
    const clustersOf = () => blocks - written + clustersIn(8 * blocks);
    while (blocks * countsPerBlock < first + clustersOf()) blocks += 1;
    this.#reference(this.#file.end, clustersOf() * clusterBytes);
    while (this.#countsAt.length < blocks) {
      const block = this.#takeCounts(this.#countsAt.length);
      this.#countsAt.push(this.#file.end);
      this.#file.append(block);
    }
    const [tableAt, table] = [this.#file.end, Buffer.alloc(clustersIn(8 * blocks) * clusterBytes)];
    for (const [index, at] of this.#countsAt.entries()) writeEntry(table, 8 * index, 0, at);
    this.#file.append(table);
    return { tableAt, tableClusters: table.length / clusterBytes };
  }

  #takeCounts(block: number): Buffer {
    const counts = this.#counts.get(block) ?? new Uint16Array(countsPerBlock);
    this.#counts.delete(block);
    const bytes = Buffer.alloc(clusterBytes);
    for (let index = 0; index < countsPerBlock; index += 1) bytes.writeUInt16BE(counts[index] as number, 2 * index);
    return bytes;
  }

  /** @returns where they begin */
  #appendClusters(bytes: Uint8Array): number {
    const at = clustersIn(this.#file.end) * clusterBytes;
    this.#file.append(Buffer.alloc(at - this.#file.end));
    this.#reference(at, bytes.length);
    this.#file.append(bytes);
    return at;
  }

  /** Each frame counts once in every cluster of the file that it touches. */
  #reference(at: number, length: number): void {
    for (let cluster = Math.floor(at / clusterBytes); length > 0 && cluster < clustersIn(at + length); cluster += 1) {
      const block = Math.floor(cluster / countsPerBlock);
      const counts = this.#counts.get(block) ?? new Uint16Array(countsPerBlock);
      this.#counts.set(block, counts);
      counts[cluster % countsPerBlock] = (counts[cluster % countsPerBlock] as number) + 1;
    }
  }
}

/** Writes 64 bits without a BigInt. @param flags are added to the upper word */
function writeEntry(table: Buffer, at: number, flags: number, value: number): void {
  table.writeUInt32BE(flags + Math.floor(value / 2 ** 32), at);
  table.writeUInt32BE(value % 2 ** 32, at + 4);
}
