import { isDeepStrictEqual } from "node:util";
import { settledWithin } from "@berth/runtime/process/settled-within";
import type { DiskSource, VolumeResolver } from "@berth/storage";

/** Either every volume is `PARENT/NAME`, even one that the pool has not listed yet, or they are listed by name. */
export type PoolLayout = { readonly parent: DiskSource } | { readonly volumes: Readonly<Record<string, DiskSource>> };

/** A local libvirtd answers in milliseconds. */
const waitMs = 2_000;

/** A cache of the host's storage pools, for callers that cannot wait for libvirt, such as its own hook. */
export class PoolVolumes {
  readonly #read: (signal: AbortSignal) => Promise<ReadonlyMap<string, PoolLayout>>;
  readonly #closing = new AbortController();
  #pools: ReadonlyMap<string, PoolLayout> = new Map();
  #resolver: VolumeResolver | undefined;
  #reported: VolumeResolver | undefined;
  #refreshing: Promise<void> | undefined;

  constructor(read: (signal: AbortSignal) => Promise<ReadonlyMap<string, PoolLayout>>) {
    this.#read = read;
  }

  /** A different function whenever the pools have changed. */
  get resolver(): VolumeResolver | undefined {
    return this.#resolver;
  }

  /**
   * Waits at most 2 s, with one request in flight at a time. The cache is kept if the hypervisor does not answer.
   * @returns whether the pools have changed since the previous call returned
   */
  async refresh(): Promise<boolean> {
    this.#refreshing ??= settledWithin(waitMs, this.#update());
    await this.#refreshing;
    const changed = this.#resolver !== this.#reported;
    this.#reported = this.#resolver;
    return changed;
  }

  close(): void {
    this.#closing.abort();
  }

  async #update(): Promise<void> {
    const pools = await this.#read(this.#closing.signal).finally(() => {
      this.#refreshing = undefined;
    });
    if (isDeepStrictEqual(pools, this.#pools)) return;
    this.#pools = pools;
    this.#resolver = (volume) => {
      const [, pool = "", name = ""] = /^([^/]*)\/(.*)$/s.exec(volume) ?? [];
      const layout = pools.get(pool);
      if (layout === undefined || "volumes" in layout) return layout?.volumes[name];
      return { ...layout.parent, place: `${layout.parent.place}/${name}` };
    };
  }
}
