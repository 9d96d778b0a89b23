import { isDeepStrictEqual } from "node:util";
import { settledWithin } from "@berth/runtime/process/settled-within";
import type { DiskSource, VolumeResolver } from "@berth/storage";

/** With `parent`, every volume is `PARENT/NAME`, even if the pool has not listed it yet. */
export type PoolLayout = { readonly parent: DiskSource } | { readonly volumes: Readonly<Record<string, DiskSource>> };

const refreshTimeoutMs = 2_000;

/** A cache of the host's storage pools, for callers that cannot wait for libvirt, such as the libvirt hook. */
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

  /** The function's identity changes whenever the pools change. */
  get resolver(): VolumeResolver | undefined {
    return this.#resolver;
  }

  /**
   * Reloads the pools. Waits at most 2 s, with one request in flight at a time, and keeps the cache if the hypervisor
   * does not respond.
   * @returns whether the pools have changed since the previous call returned
   */
  async refresh(): Promise<boolean> {
    this.#refreshing ??= settledWithin(refreshTimeoutMs, this.#update());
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
