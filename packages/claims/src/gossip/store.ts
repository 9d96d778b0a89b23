/**
 * The gossip store: the newest entry per origin and key, with one digest per bucket.
 *
 * Two agents compare their 64 digests, then the entries of the buckets that differ, and send each other what is missing
 * (anti-entropy). A digest is the XOR of its entries' hashes, so a change costs two hashes. A new agent run of an
 * origin withdraws all entries of its earlier runs.
 *
 * A withdrawn entry leaves a tombstone, so that a delayed older entry cannot bring it back. Only the newest
 * {@link tombstonesMax} tombstones are kept, and digests exclude them, so hosts need not agree on which they keep. If a
 * host still has a withdrawn entry after its tombstone is gone, the origin withdraws it again (`gossip.ts`).
 *
 * Every host stores and relays whatever a member publishes. So each origin is limited to {@link liveMax} guest adverts,
 * and every host keeps the same ones (`sorted-keys.ts`).
 */

import type { GuestId, HostId } from "../base/types.ts";
import { decodeHostAdvert, type HostReport } from "../formats/host-adverts.ts";
import type { GossipEntry, GuestAdvert, HostAdvert } from "../formats/messages.ts";
import { guestKey } from "../formats/messages.ts";
import { hashText, mix } from "../placement/rendezvous.ts";
import { SortedKeys } from "./sorted-keys.ts";
import { UnclaimedDomains } from "./unclaimed-domains.ts";

export const bucketCount = 64;
/**
 * Limit on stored tombstones. @default 16,384: when a rack hands over 1,000 guests, each of ten hosts advertises their
 * release and then withdraws it
 */
export const tombstonesMax = 16_384;
/**
 * Limit on guest adverts per origin, about 17 MiB. @default 20,000: a host runs a few thousand guests, but while a rack
 * hands over it may advertise the release of all 10,000 guests of the fleet, and for ten minutes also of as many that
 * policy has just replaced
 */
export const liveMax = 2 * 10_000;

export interface ReceivedAdvert {
  readonly origin: HostId;
  readonly advert: GuestAdvert;
}

export interface GossipStoreInit {
  readonly guestsMax?: number;
  /** Called when an origin exceeds the limit for the first time in its agent run. */
  readonly onOverflow?: (origin: HostId) => void;
}

/** Bookkeeping for one origin. `life` is the number of its newest agent run. */
interface Origin {
  readonly life: number;
  guests: number;
  readonly unclaimed: UnclaimedDomains;
  /** Present once the origin has exceeded the limit. */
  sortedKeys?: SortedKeys;
}

export class GossipStore {
  readonly #guestsMax: number;
  readonly #onOverflow: (origin: HostId) => void;
  readonly #entries = new Map<string, GossipEntry>();
  readonly #digests = Array.from({ length: bucketCount }, () => 0);
  readonly #buckets: Set<string>[] = Array.from({ length: bucketCount }, () => new Set());
  readonly #origins = new Map<HostId, Origin>();
  readonly #byGuest = new Map<GuestId, Map<HostId, GuestAdvert>>();
  readonly #byUuid = new Map<string, Set<string>>();
  readonly #hosts = new Map<HostId, HostAdvert>();
  /** Ids of withdrawn entries, oldest first. */
  readonly #tombstones = new Set<string>();

  constructor({ guestsMax = liveMax, onOverflow = () => {} }: GossipStoreInit = {}) {
    this.#guestsMax = guestsMax;
    this.#onOverflow = onOverflow;
  }

  /** Returns what the host last advertised about itself. */
  reportOf(host: HostId): HostReport | undefined {
    const advert = this.#hosts.get(host);
    return advert && decodeHostAdvert(advert);
  }

  /** Stores an entry, and returns true if it was new. */
  apply(entry: GossipEntry): boolean {
    if (!hasMatchingKey(entry)) return false;
    const known = this.#origins.get(entry.origin);
    if (known !== undefined && entry.life < known.life) return false;
    const origin = known?.life === entry.life ? known : this.#beginRun(entry);
    const id = entryId(entry.origin, entry.key);
    const old = this.#entries.get(id);
    if (old !== undefined && old.seq >= entry.seq) return false;
    const addsGuest = entry.body?.kind === "guest" && (old === undefined || old.body === null);
    if (addsGuest && origin.guests >= this.#guestsMax && !this.#evictHighest(origin, entry)) return false;
    if (old !== undefined) this.#remove(id, old);
    this.#entries.set(id, entry);
    this.#toggle(id, entry);
    this.#buckets[bucketOf(id)]?.add(id);
    this.#index(entry);
    if (entry.body === null) this.#addTombstone(id);
    return true;
  }

  /** Whether a missing entry would be stored. Entries that would be refused are not requested. */
  hasCapacity({ origin, key, life }: Pick<GossipEntry, "origin" | "key" | "life">): boolean {
    const known = this.#origins.get(origin);
    if (known?.sortedKeys === undefined || life > known.life || known.guests < this.#guestsMax) return true;
    return key === "host" || key <= (known.sortedKeys.last ?? "");
  }

  /** Returns false if the new entry itself has the highest key. */
  #evictHighest(known: Origin, { origin, key }: GossipEntry): boolean {
    if (known.sortedKeys === undefined) {
      known.sortedKeys = new SortedKeys(this.#guestKeysOf(origin));
      this.#onOverflow(origin);
    }
    const { last = "" } = known.sortedKeys;
    const id = entryId(origin, last);
    const entry = this.#entries.get(id);
    if (key > last || entry === undefined) return false;
    this.#remove(id, entry);
    return true;
  }

  #guestKeysOf(origin: HostId): readonly string[] {
    return this.all().flatMap((entry) => (entry.origin === origin && entry.body?.kind === "guest" ? [entry.key] : []));
  }

  #addTombstone(id: string): void {
    this.#tombstones.add(id);
    for (const oldest of this.#tombstones) {
      if (this.#tombstones.size <= tombstonesMax) return;
      const entry = this.#entries.get(oldest);
      if (entry !== undefined) this.#remove(oldest, entry);
    }
  }

  get(origin: HostId, key: string): GossipEntry | undefined {
    return this.#entries.get(entryId(origin, key));
  }

  get hosts(): ReadonlyMap<HostId, HostAdvert> {
    return this.#hosts;
  }

  guest(guest: GuestId): ReadonlyMap<HostId, GuestAdvert> {
    return this.#byGuest.get(guest) ?? emptyAdverts;
  }

  unclaimedOn(host: HostId): Pick<UnclaimedDomains, "unmanaged" | "names" | "digest"> {
    return this.#origins.get(host)?.unclaimed ?? noDomains;
  }

  uuid(uuid: string): readonly ReceivedAdvert[] {
    const adverts: ReceivedAdvert[] = [];
    for (const id of this.#byUuid.get(uuid) ?? []) {
      const entry = this.#entries.get(id);
      if (entry?.body?.kind === "guest") adverts.push({ origin: entry.origin, advert: entry.body });
    }
    return adverts;
  }

  get digests(): readonly number[] {
    return this.#digests.slice();
  }

  differing(digests: readonly number[]): readonly number[] {
    const buckets: number[] = [];
    for (let b = 0; b < bucketCount; b += 1) if (digests[b] !== this.#digests[b]) buckets.push(b);
    return buckets;
  }

  inBuckets(buckets: readonly number[]): readonly GossipEntry[] {
    const found: GossipEntry[] = [];
    for (const bucket of buckets)
      for (const id of this.#buckets[bucket] ?? []) {
        const entry = this.#entries.get(id);
        if (entry !== undefined) found.push(entry);
      }
    return found;
  }

  all(): readonly GossipEntry[] {
    return [...this.#entries.values()];
  }

  /** Drops the origin's entries and its run number. */
  forget(origin: HostId): void {
    if (!this.#origins.delete(origin)) return;
    for (const [id, entry] of this.#entries) if (entry.origin === origin) this.#remove(id, entry);
  }

  #beginRun({ origin, life }: GossipEntry): Origin {
    const created: Origin = { life, guests: 0, unclaimed: new UnclaimedDomains() };
    this.forget(origin);
    this.#origins.set(origin, created);
    return created;
  }

  #remove(id: string, entry: GossipEntry): void {
    this.#entries.delete(id);
    this.#tombstones.delete(id);
    this.#toggle(id, entry);
    this.#buckets[bucketOf(id)]?.delete(id);
    const { body, origin } = entry;
    if (body?.kind === "host") this.#hosts.delete(origin);
    if (body?.kind !== "guest") return;
    const known = this.#origins.get(origin);
    if (known !== undefined) known.guests -= 1;
    known?.sortedKeys?.delete(entry.key);
    known?.unclaimed.toggle(origin, body);
    drop(this.#byGuest, body.guest, origin);
    drop(this.#byUuid, body.uuid, id);
  }

  #index(entry: GossipEntry): void {
    const { body, origin } = entry;
    if (body?.kind === "host") this.#hosts.set(origin, body);
    if (body?.kind !== "guest") return;
    const known = this.#origins.get(origin);
    if (known !== undefined) known.guests += 1;
    known?.sortedKeys?.add(entry.key);
    known?.unclaimed.toggle(origin, body);
    put(this.#byGuest, body.guest, () => new Map<HostId, GuestAdvert>()).set(origin, body);
    put(this.#byUuid, body.uuid, () => new Set<string>()).add(entryId(origin, entry.key));
  }

  #toggle(id: string, entry: GossipEntry): void {
    if (entry.body === null) return;
    const bucket = bucketOf(id);
    const hash = mix(hashText(id) ^ mix(entry.seq + Math.imul(entry.life, 0x9e3779b1)));
    this.#digests[bucket] = ((this.#digests[bucket] ?? 0) ^ hash) >>> 0;
  }
}

/** Under arbitrary keys, an origin could store many adverts per guest, or many large host adverts. */
function hasMatchingKey({ key, body }: GossipEntry): boolean {
  if (body === null) return true;
  return key === (body.kind === "host" ? "host" : guestKey(body.guest));
}

const noDomains = new UnclaimedDomains();
const emptyAdverts: ReadonlyMap<HostId, GuestAdvert> = new Map();

export function bucketOf(id: string): number {
  return hashText(id) % bucketCount;
}

export function entryId(origin: HostId, key: string): string {
  return `${origin}\n${key}`;
}

function drop<K, T>(sets: Map<K, { delete(key: T): boolean; readonly size: number }>, key: K, item: T): void {
  const set = sets.get(key);
  set?.delete(item);
  if (set?.size === 0) sets.delete(key);
}

function put<K, V>(map: Map<K, V>, key: K, make: () => V): V {
  const found = map.get(key);
  if (found !== undefined) return found;
  const created = make();
  map.set(key, created);
  return created;
}
