/** Decides which clusters of a disk a backup reads, one window at a time. */

import { AgentError } from "@berth/runtime/agent-error";
import { BlockListReader, type ListFile } from "./block-list.ts";
import { type Batch, batchClustersMax } from "./cluster-reader.ts";
import { clusterBytes, clustersIn, digestBytes, windowBytes, windowClusters } from "./clusters.ts";
import { isEndIntact } from "./cut-check.ts";
import { allocationContext, type Extent, extentFlags, type NbdAddress, NbdClient } from "./nbd-client.ts";

export interface CopySources {
  readonly source: NbdAddress;
  /** The lists of the new backup's parent and of all that it is based on. Newest first. */
  readonly base: readonly ListFile[];
  /** The lists of the backups that lead from the parent to the last backup. Newest first. */
  readonly since: readonly ListFile[];
  /** What was written since the last backup. Unless it `isTrusted`, the disk is scanned, and the bitmap audited. */
  readonly bitmap?: (NbdAddress & { readonly context: string; readonly isTrusted: boolean }) | undefined;
}

export interface PlannedBatch extends Batch {
  /** In an audit: the digests at the last backup, and which clusters the bitmap names. */
  readonly audit?: { readonly last: Uint8Array; readonly dirty: Uint8Array };
}

/** Asking which of them are zeros pays only after a large discard. */
const changedClustersUnasked = 1_024;
const [skipped, zero, data] = [0, 1, 2];

export class CopyPlan implements Disposable {
  readonly #sources: CopySources;
  readonly #disk: NbdClient;
  readonly #map: NbdClient | undefined;

  /** If false, a trusted bitmap has turned out to be incomplete, and is audited. Undefined if nothing was compared. */
  readonly isEndIntact: boolean | undefined;

  private constructor(sources: CopySources, disk: NbdClient, map: NbdClient | undefined, isIntact?: boolean) {
    [this.#sources, this.#disk, this.#map, this.isEndIntact] = [sources, disk, map, isIntact];
  }

  static async open(sources: CopySources): Promise<CopyPlan> {
    const { source, bitmap } = sources;
    using opened = new DisposableStack();
    const disk = opened.use(await NbdClient.open(source, allocationContext));
    const map = opened.use(bitmap && (await NbdClient.open(bitmap, bitmap.context)));
    if (map !== undefined && map.bytes !== disk.bytes)
      throw new AgentError("OPERATION_FAILED", "the bitmap has another size than the disk");
    const isIntact =
      map && bitmap?.isTrusted ? await isEndIntact(source, map, [...sources.since, ...sources.base]) : undefined;
    opened.move();
    return new CopyPlan(sources, disk, map, isIntact);
  }

  get diskBytes(): number {
    return this.#disk.bytes;
  }

  batches(): AsyncGenerator<PlannedBatch> {
    const isTrusted = this.#sources.bitmap?.isTrusted && this.isEndIntact !== false;
    return isTrusted ? this.#changed(this.#map as NbdClient) : this.#scan();
  }

  [Symbol.dispose](): void {
    this.#disk[Symbol.dispose]();
    this.#map?.[Symbol.dispose]();
  }

  async *#changed(map: NbdClient): AsyncGenerator<PlannedBatch> {
    const dirty = await Ranges.of(map.extents(), isDirty);
    const since = this.#sources.since.map((file) => new BlockListReader(file));
    for (let window = nextOf(dirty, ...since); Number.isFinite(window); window = nextOf(dirty, ...since)) {
      const wanted = await dirty.take(window, data);
      for (const list of since) list.take(window, (index) => wanted.fill(data, index, index + 1));
      if (wanted.reduce((count, kind) => count + Number(kind === data), 0) > changedClustersUnasked) {
        const extents = this.#disk.extents(window * windowBytes, Math.min((window + 1) * windowBytes, this.diskBytes));
        const allocated = await (await Ranges.of(extents, hasData)).take(window, data);
        for (const [index, kind] of wanted.entries())
          if (kind === data && allocated[index] !== data) wanted[index] = zero;
      }
      yield* this.#batchesOf(window, wanted, () => ({ known: undefined }));
    }
  }

  async *#scan(): AsyncGenerator<PlannedBatch> {
    const allocated = await Ranges.of(this.#disk.extents(), hasData);
    const dirty = this.#map && (await Ranges.of(this.#map.extents(), isDirty));
    const base = this.#sources.base.map((file) => new BlockListReader(file)).toReversed();
    const since = dirty ? this.#sources.since.map((file) => new BlockListReader(file)).toReversed() : [];
    const all = [allocated, ...base, ...since];
    for (let window = nextOf(...all); Number.isFinite(window); window = nextOf(...all)) {
      const wanted = await allocated.take(window, data);
      const overlay = (digests: Buffer, lists: readonly BlockListReader[]) => {
        for (const list of lists)
          list.take(window, (index, from, at) => {
            from.copy(digests, index * digestBytes, at, at + digestBytes);
            // The disk may have discarded what a backup has.
            wanted[index] ||= zero;
          });
        return digests;
      };
      const known = overlay(Buffer.alloc(windowClusters * digestBytes), base);
      const audited = dirty && { last: overlay(Buffer.from(known), since), dirty: await dirty.take(window, 1) };
      const part = (digests: Buffer, from: number, to: number) =>
        Uint8Array.prototype.slice.call(digests, from * digestBytes, to * digestBytes);
      yield* this.#batchesOf(window, wanted, (from, to) => ({
        known: part(known, from, to),
        ...(audited && { audit: { last: part(audited.last, from, to), dirty: audited.dirty.slice(from, to) } }),
      }));
    }
  }

  *#batchesOf(
    window: number,
    wanted: Uint8Array,
    describe: (from: number, to: number) => Pick<PlannedBatch, "known" | "audit">,
  ): Generator<PlannedBatch> {
    const start = window * windowClusters;
    // The lists that an audit reads may be those of a disk that was larger.
    const end = Math.min(windowClusters, clustersIn(this.diskBytes) - start);
    for (let from = 0, to = 1; from < end; from = to, to = from + 1) {
      if (wanted[from] === skipped) continue;
      const countMax = wanted[from] === zero ? windowClusters : batchClustersMax;
      while (to < end && wanted[to] === wanted[from] && to - from < countMax) to += 1;
      yield { first: start + from, count: to - from, isZero: wanted[from] === zero, ...describe(from, to) };
    }
  }
}

const hasData = ({ flags }: Extent) => (flags & extentFlags.zero) === 0;
const isDirty = ({ flags }: Extent) => (flags & extentFlags.dirty) !== 0;
const nextOf = (...sources: readonly { readonly nextWindow: number }[]) =>
  Math.min(...sources.map(({ nextWindow }) => nextWindow));

/** The extents of one kind, as clusters. A cluster counts if any of its bytes does. */
class Ranges {
  readonly #extents: AsyncIterator<Extent>;
  readonly #counts: (extent: Extent) => boolean;
  #next: { from: number; readonly to: number } | undefined;

  private constructor(extents: AsyncIterator<Extent>, counts: (extent: Extent) => boolean) {
    [this.#extents, this.#counts] = [extents, counts];
  }

  static async of(extents: AsyncIterator<Extent>, counts: (extent: Extent) => boolean): Promise<Ranges> {
    const ranges = new Ranges(extents, counts);
    await ranges.#advance();
    return ranges;
  }

  get nextWindow(): number {
    return Math.floor((this.#next?.from ?? Number.POSITIVE_INFINITY) / windowClusters);
  }

  /** Returns `mark` for each cluster of the window that counts. Skips the earlier windows. */
  async take(window: number, mark: number): Promise<Uint8Array> {
    const [marks, start] = [new Uint8Array(windowClusters), window * windowClusters];
    while (this.#next !== undefined && this.nextWindow <= window) {
      const { from, to } = this.#next;
      if (to > start) marks.fill(mark, Math.max(0, from - start), to - start);
      if (to > start + windowClusters) this.#next.from = start + windowClusters;
      else await this.#advance();
    }
    return marks;
  }

  async #advance(): Promise<void> {
    let step = await this.#extents.next();
    while (!step.done && !this.#counts(step.value)) step = await this.#extents.next();
    const { offset, bytes } = (step.value ?? {}) as Extent;
    this.#next = step.done ? undefined : { from: Math.floor(offset / clusterBytes), to: clustersIn(offset + bytes) };
  }
}
