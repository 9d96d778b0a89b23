import type { XmlView } from "../hypervisor.ts";

/**
 * A cache of XML by UUID and view, each entry with the fingerprint of its domain at the time of reading. An entry is
 * valid while no event or step has touched the domain and the fingerprint is unchanged. Some external changes, such as
 * edits of the persistent definition, send no event. The cache is therefore cleared periodically, and XML that is about
 * to be changed is always reread.
 */
export class XmlCache {
  readonly #entries = new Map<string, { readonly [View in XmlView]?: CachedXml }>();
  readonly #passesUntilRefresh: number;
  #passes = 0;
  #poll = 0;
  /** Invalidation count by UUID, so that XML requested before an event is not cached after it. */
  readonly #generations = new Map<string, number>();

  constructor(passesUntilRefresh: number) {
    this.#passesUntilRefresh = passesUntilRefresh;
  }

  beginPass(): void {
    this.#passes += 1;
    if (this.#passes % this.#passesUntilRefresh === 0) this.#entries.clear();
  }

  /** Marks the start of a poll, full or brief. XML that is read from now on counts as fresh. */
  beginPoll(): void {
    this.#poll += 1;
  }

  /** @param isFresh - accept only XML that was read since the last poll began */
  get(uuid: string, view: XmlView, fingerprint: string, isFresh = false): string | undefined {
    const entry = this.#entries.get(uuid)?.[view];
    if (isFresh && entry?.poll !== this.#poll) return undefined;
    return entry?.fingerprint === fingerprint ? entry.xml : undefined;
  }

  /** Fetches XML and caches it, unless the domain was invalidated in the meantime. */
  async read(uuid: string, view: XmlView, fingerprint: string, fetch: () => Promise<string>): Promise<string> {
    const generation = this.#generations.get(uuid);
    const poll = this.#poll;
    const xml = await fetch();
    if (this.#generations.get(uuid) === generation) {
      this.#entries.set(uuid, { ...this.#entries.get(uuid), [view]: { fingerprint, xml, poll } });
    }
    return xml;
  }

  invalidate(uuid: string): void {
    this.#generations.set(uuid, (this.#generations.get(uuid) ?? 0) + 1);
    this.#entries.delete(uuid);
  }

  clear(): void {
    for (const uuid of [...this.#entries.keys()]) this.invalidate(uuid);
  }

  /** Drops entries of objects that no longer exist, so that the cache stays bounded. */
  retain(exists: (uuid: string) => boolean): void {
    for (const uuid of this.#entries.keys()) if (!exists(uuid)) this.#entries.delete(uuid);
    for (const uuid of this.#generations.keys()) if (!exists(uuid)) this.#generations.delete(uuid);
  }
}

interface CachedXml {
  readonly fingerprint: string;
  readonly xml: string;
  readonly poll: number;
}
