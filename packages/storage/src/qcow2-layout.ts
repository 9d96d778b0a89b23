/**
 * Finds out from a few tables whether a qcow2 file has lost its end. The offsets are those of QEMU's
 * docs/interop/qcow2.txt.
 *
 * QEMU syncs a table or a data cluster before it writes the pointer to it (block/qcow2-cache.c), so no crash leaves a
 * pointer past the end of the file. There are two exceptions: the data of an image with lazy refcounts, whose dirty
 * bit is then set, and the rest of a cluster that the file has begun. A refcount past the end proves nothing, because
 * QEMU writes it before the data. It only says that the L2 tables are worth reading, which are 256 MiB for 2 TiB.
 */
import { resolve } from "node:path";
import type { ImageLayout } from "@berth/records/image-sizes";

export interface ByteRange {
  readonly offset: number;
  readonly bytes: number;
}

export interface RangeReader {
  readonly length: number;
  /** The ranges are within `length`. */
  read(ranges: readonly ByteRange[]): Promise<readonly Buffer[]>;
}

interface Header {
  readonly version: number;
  readonly clusterBits: number;
  readonly clusterBytes: number;
  readonly virtualBytes: number;
  readonly refcountBits: number;
  readonly isDirty: boolean;
  readonly hasDataFile: boolean;
  readonly dataFile: string | undefined;
  readonly hasSubclusters: boolean;
  readonly l1Table: ByteRange;
  readonly refcountTable: ByteRange;
  readonly snapshots: { readonly offset: number; readonly count: number };
  readonly bitmapDirectory: ByteRange | undefined;
  readonly backing: ImageLayout["backing"];
}

interface L2Table extends ByteRange {
  /** The index in its L1 table. */
  readonly index: number;
}

const magic = "QFI\xfb";
const sectorBytes = 512;
const headerBytesMax = 2 ** 16;
/** QEMU opens no image with a larger L1 table, and its other tables are smaller. */
const tableBytesMax = 32 * 2 ** 20;
/** One batch of tables, which is all that a quick check reads of each kind. 64 L2 tables usually map 32 GiB. */
const batchMax = { tables: 64, bytes: 4 * 2 ** 20 };
const abandonedClustersMin = 8;
const extensionTypes = { backingFormat: 0xe2792aca, bitmaps: 0x23852875, dataFile: 0x44415441 };

/** Ends the scan as soon as the file turns out to be too short. */
class Shortfall extends Error {
  readonly neededBytes: number;

  constructor(neededBytes: number) {
    super("the image file is too short");
    this.neededBytes = neededBytes;
  }
}

/**
 * Undefined if the file is no qcow2 image that QEMU would open. `backing.path` is the name as the header has it.
 * @param isThorough whether to read all L2 tables of a suspect file, and not only the newest ones
 */
export async function qcow2Layout(file: RangeReader, isThorough: boolean): Promise<ImageLayout | undefined> {
  const [start = Buffer.alloc(0)] = await file.read([{ offset: 0, bytes: Math.min(file.length, headerBytesMax) }]);
  if (!magic.startsWith(start.toString("latin1", 0, magic.length))) return undefined;
  // Even the smallest image has more than one sector.
  if (file.length < sectorBytes)
    return { is: "read", virtualBytes: 0, shortfall: { neededBytes: sectorBytes, mayBeUnsynced: false } };
  const header = parseHeader(start);
  if (header === undefined) return undefined;
  const { virtualBytes, backing, dataFile } = header;
  // QEMU resolves a relative name of a data file against its working directory, which libvirt sets to the root.
  const data = dataFile === undefined || /^[\w+]+:/.test(dataFile) ? undefined : resolve("/", dataFile);
  const layout = { is: "read", virtualBytes, ...(backing && { backing }), ...(data && { dataFile: data }) } as const;
  try {
    return { ...layout, ...(await new Scan(file, header, isThorough).run()) };
  } catch (error) {
    if (!(error instanceof Shortfall)) throw error;
    return { ...layout, shortfall: { neededBytes: error.neededBytes, mayBeUnsynced: false } };
  }
}

class Scan {
  readonly #file: RangeReader;
  readonly #header: Header;
  readonly #isThorough: boolean;
  /** The end of the furthest table or data that was found so far. */
  #reachedBytes = 0;
  /** The end of the furthest missing data that QEMU need not have synced. */
  #unsyncedBytes = 0;

  constructor(file: RangeReader, header: Header, isThorough: boolean) {
    this.#file = file;
    this.#header = header;
    this.#isThorough = isThorough;
  }

  async run(): Promise<Pick<ImageLayout, "shortfall" | "isUnfinished">> {
    const { l1Table, refcountTable, clusterBytes, refcountBits, isDirty, hasDataFile } = this.#header;
    const [l1, refcounts] = (await this.#read([l1Table, refcountTable])) as [Buffer, Buffer];
    const [l2Tables, blocks] = [this.#tablesIn(l1), this.#tablesIn(refcounts)];
    this.#require([...l2Tables, ...blocks]);

    const [lastCluster, perBlock] = [
      Math.floor((this.#file.length - 1) / clusterBytes),
      (8 * clusterBytes) / refcountBits,
    ];
    const [blockIndex, entryIndex] = [Math.floor(lastCluster / perBlock), lastCluster % perBlock];
    const lastBlock = blocks.find(({ index }) => index === blockIndex);
    const lastL2 = l2Tables.at(-1);
    const [block, l2] = await this.#read([lastBlock, lastL2].map((table) => table ?? { offset: 0, bytes: 0 }));
    const lastUsed = lastUsedEntry(block as Buffer, refcountBits);
    const usesMore = isDirty || lastUsed > entryIndex || blocks.some(({ index }) => index > blockIndex);
    const endsInUsedCluster = lastUsed === entryIndex && this.#file.length % clusterBytes !== 0;

    const isSuspect = () => usesMore || (endsInUsedCluster && this.#reachedBytes < this.#file.length);
    if (isSuspect()) {
      const all = [...l2Tables, ...(await this.#readSnapshots())];
      await this.#readBitmaps();
      const distinct = hasDataFile ? [] : [...new Map(all.map((table) => [table.offset, table])).values()];
      // A quick check could find nothing in the L2 tables of a dirty image that a power cut does not explain.
      if (this.#isThorough || !isDirty)
        for await (const [table, entries] of this.#readNewestFirst(distinct, isSuspect))
          this.#checkData(table, entries);
    }
    if (this.#unsyncedBytes > 0) return { shortfall: { neededBytes: this.#unsyncedBytes, mayBeUnsynced: true } };
    const endsUnused = !usesMore && lastUsed < entryIndex;
    return endsUnused && (await this.#isAbandoned(l2Tables, l2 as Buffer)) ? { isUnfinished: true } : {};
  }

  /**
   * `qemu-img convert` fills one L2 table after the other, and writes each only when it begins the next or ends. So an
   * interrupted one leaves an empty last table between the data of the one before and its own. A discard also leaves
   * empty tables, but they are adjacent, or are followed by holes or by the few tables of a deleted snapshot.
   */
  async #isAbandoned(l2Tables: readonly L2Table[], lastEntries: Buffer): Promise<boolean> {
    const { version, snapshots, clusterBytes } = this.#header;
    const last = l2Tables.at(-1);
    if (last === undefined || version < 3 || snapshots.count > 0) return false;
    const isAfterData = l2Tables.every(({ offset }) => offset === last.offset || offset < last.offset - clusterBytes);
    if (!isAfterData || !isZeros(lastEntries)) return false;
    const offsets = Array.from(
      { length: abandonedClustersMin },
      (_, index) => last.offset + (index + 1) * clusterBytes,
    );
    if (offsets.some((offset) => offset + clusterBytes > this.#file.length)) return false;
    return !(await this.#file.read(offsets.map((offset) => ({ offset, bytes: clusterBytes })))).some(isZeros);
  }

  /** Returns the L2 tables of the internal snapshots. */
  async #readSnapshots(): Promise<readonly L2Table[]> {
    const { offset, count } = this.#header.snapshots;
    if (count === 0) return [];
    // The header does not state the table's length. An entry has 40 bytes and some strings.
    this.#require([{ offset, bytes: 40 * count }]);
    const bytes = Math.min(this.#file.length - offset, batchMax.bytes, 2 ** 16 + 256 * count);
    const [table] = (await this.#file.read([{ offset, bytes }])) as [Buffer];
    const l1Tables: ByteRange[] = [];
    for (let at = 0; l1Tables.length < count; ) {
      this.#require([{ offset, bytes: at + 40 }]);
      if (at + 40 > table.length) break;
      l1Tables.push({ offset: offsetAt(table, at), bytes: 8 * table.readUInt32BE(at + 8) });
      at += 40 + table.readUInt32BE(at + 36) + table.readUInt16BE(at + 12) + table.readUInt16BE(at + 14);
      this.#require([{ offset, bytes: at }]);
      at = padded(at);
    }
    return this.#readPointers(l1Tables);
  }

  /** QEMU stores the bitmaps of backups when it closes an image, so they are often at the end of the file. */
  async #readBitmaps(): Promise<void> {
    const { bitmapDirectory } = this.#header;
    if (bitmapDirectory === undefined) return;
    const [directory] = (await this.#read([bitmapDirectory])) as [Buffer];
    const tables: ByteRange[] = [];
    for (let at = 0; at + 24 <= directory.length; ) {
      tables.push({ offset: offsetAt(directory, at), bytes: 8 * directory.readUInt32BE(at + 8) });
      at = padded(at + 24 + directory.readUInt32BE(at + 20) + directory.readUInt16BE(at + 18));
    }
    await this.#readPointers(tables);
  }

  /** Returns the clusters to which the tables point, all of which the file must have. */
  async #readPointers(tables: readonly ByteRange[]): Promise<readonly L2Table[]> {
    this.#require(tables);
    const found = new Map<number, L2Table>();
    const readable = tables.filter(({ bytes }) => bytes <= tableBytesMax);
    for await (const [, entries] of this.#readNewestFirst(readable))
      for (const cluster of this.#tablesIn(entries)) found.set(cluster.offset, cluster);
    this.#require([...found.values()]);
    return [...found.values()];
  }

  #checkData({ index }: L2Table, entries: Buffer): void {
    const { clusterBits, clusterBytes, virtualBytes, hasSubclusters } = this.#header;
    const entryBytes = hasSubclusters ? 16 : 8;
    for (let at = 0; at < entries.length; at += entryBytes) {
      if ((entries.readUInt8(at) & 0x40) !== 0) {
        const [entry, offsetBits] = [entries.readBigUInt64BE(at), 70 - clusterBits];
        const offset = Number(BigInt.asUintN(offsetBits, entry));
        const moreSectors = Number(BigInt.asUintN(clusterBits - 8, entry >> BigInt(offsetBits)));
        // Compressed data ends somewhere in its last sector.
        const lastSector = (Math.floor(offset / sectorBytes) + moreSectors) * sectorBytes;
        this.#noteData(offset, Math.max(offset, lastSector) + 1);
        this.#reachedBytes = Math.max(this.#reachedBytes, lastSector + sectorBytes);
        continue;
      }
      const offset = offsetAt(entries, at);
      const readsAsZeros = (entries.readUInt8(at + 7) & 1) !== 0;
      const subclusters = hasSubclusters ? 32 - Math.clz32(entries.readUInt32BE(at + 12)) : 32;
      if (offset === 0 || readsAsZeros || subclusters === 0) continue;
      const diskBytesLeft = virtualBytes - ((index * clusterBytes + at) / entryBytes) * clusterBytes;
      const bytes = Math.min((clusterBytes / 32) * subclusters, diskBytesLeft > 0 ? diskBytesLeft : clusterBytes);
      this.#noteData(offset, offset + bytes);
    }
  }

  #noteData(offset: number, end: number): void {
    this.#reachedBytes = Math.max(this.#reachedBytes, end);
    if (end <= this.#file.length) return;
    if (offset >= this.#file.length && !this.#header.isDirty) throw new Shortfall(end);
    this.#unsyncedBytes = Math.max(this.#unsyncedBytes, end);
  }

  /** The tables that are furthest into the file are the likeliest to point past its end. */
  async *#readNewestFirst<Table extends ByteRange>(tables: readonly Table[], isNeeded = () => true) {
    const left = tables.toSorted((one, other) => one.offset - other.offset);
    while (left.length > 0 && isNeeded()) {
      const batch: Table[] = [];
      for (let bytes = 0; left.length > 0 && batch.length < batchMax.tables && bytes < batchMax.bytes; ) {
        batch.push(left.pop() as Table);
        bytes += batch.at(-1)?.bytes ?? 0;
      }
      for (const [index, content] of (await this.#read(batch)).entries())
        yield [batch[index] as Table, content] as const;
      if (!this.#isThorough) return;
    }
  }

  #tablesIn(entries: Buffer): L2Table[] {
    const tables: L2Table[] = [];
    for (let at = 0; at < entries.length; at += 8) {
      const offset = offsetAt(entries, at);
      if (offset !== 0) tables.push({ offset, bytes: this.#header.clusterBytes, index: at / 8 });
    }
    return tables;
  }

  #read(ranges: readonly ByteRange[]): Promise<readonly Buffer[]> {
    this.#require(ranges);
    return this.#file.read(ranges);
  }

  #require(ranges: readonly ByteRange[]): void {
    const end = ranges.reduce((most, { offset, bytes }) => Math.max(most, bytes === 0 ? 0 : offset + bytes), 0);
    if (end > this.#file.length) throw new Shortfall(end);
    this.#reachedBytes = Math.max(this.#reachedBytes, end);
  }
}

function parseHeader(start: Buffer): Header | undefined {
  const [version, clusterBits] = [start.readUInt32BE(4), start.readUInt32BE(20)];
  if (version < 2 || version > 3 || clusterBits < 9 || clusterBits > 21) return undefined;
  const clusterBytes = 2 ** clusterBits;
  const [incompatible, autoclear, refcountOrder, headerBytes] =
    version === 2
      ? [0, 0, 4, 72]
      : [start.readUInt32BE(76), start.readUInt32BE(92), start.readUInt32BE(96), start.readUInt32BE(100)];
  const l1Table = { offset: offsetAt(start, 40), bytes: 8 * start.readUInt32BE(36) };
  const refcountTable = { offset: offsetAt(start, 48), bytes: clusterBytes * start.readUInt32BE(56) };
  // A later feature may give the tables another meaning.
  if (incompatible >= 32 || refcountOrder > 6 || Math.max(l1Table.bytes, refcountTable.bytes) > tableBytesMax)
    return undefined;
  const nameAt = Number(start.readBigUInt64BE(8));
  const extensions = parseExtensions(start.subarray(headerBytes, nameAt || clusterBytes));
  const bitmaps = (autoclear & 1) === 0 ? undefined : extensions.get(extensionTypes.bitmaps);
  const directory = bitmaps?.length === 24 && {
    offset: offsetAt(bitmaps, 16),
    bytes: Number(bitmaps.readBigUInt64BE(8)),
  };
  const path = nameAt === 0 ? "" : start.toString("utf8", nameAt, nameAt + start.readUInt32BE(16));
  return {
    version,
    clusterBits,
    clusterBytes,
    virtualBytes: Number(start.readBigUInt64BE(24)),
    refcountBits: 2 ** refcountOrder,
    isDirty: (incompatible & 1) !== 0,
    hasDataFile: (incompatible & 4) !== 0,
    dataFile: extensions.get(extensionTypes.dataFile)?.toString(),
    hasSubclusters: (incompatible & 16) !== 0,
    l1Table,
    refcountTable,
    snapshots: { offset: offsetAt(start, 64), count: start.readUInt32BE(60) },
    bitmapDirectory: directory && directory.bytes <= tableBytesMax ? directory : undefined,
    backing: path === "" ? undefined : { path, format: extensions.get(extensionTypes.backingFormat)?.toString() },
  };
}

function parseExtensions(area: Buffer): ReadonlyMap<number, Buffer> {
  const extensions = new Map<number, Buffer>();
  for (let at = 0; at + 8 <= area.length && area.readUInt32BE(at) !== 0; ) {
    const end = at + 8 + area.readUInt32BE(at + 4);
    extensions.set(area.readUInt32BE(at), area.subarray(at + 8, end));
    at = padded(end);
  }
  return extensions;
}

/** Returns the index of the last refcount that is not zero, or -1. Narrow refcounts fill a byte from its lowest bit. */
function lastUsedEntry(block: Buffer, refcountBits: number): number {
  const at = block.findLastIndex((byte) => byte !== 0);
  return at < 0 ? -1 : Math.floor((8 * at + 31 - Math.clz32(block.readUInt8(at))) / refcountBits);
}

/** Reads bits 9 to 55 of a table entry. */
function offsetAt(table: Buffer, at: number): number {
  return (table.readUInt32BE(at) & 0xff_ffff) * 2 ** 32 + (table.readUInt32BE(at + 4) >>> 9) * sectorBytes;
}

function isZeros(bytes: Buffer): boolean {
  return bytes.every((byte) => byte === 0);
}

function padded(bytes: number): number {
  return Math.ceil(bytes / 8) * 8;
}
