/**
 * Everything that was gossiped, newest word per origin and key, with one digest per bucket.
 *
 * Two agents compare 64 numbers; where they differ they compare what is in the bucket, and send each other the rest
 * (anti-entropy). A digest is the exclusive or of its entries' hashes, so a change costs two hashes. A new life of an origin
 * withdraws what its earlier lives said.
 *
 * A withdrawn word leaves a mark, or an older one that is still under way would bring it back. Marks are kept for the youngest
 * {@link marksMax} only and count in no digest, so that hosts need not agree on which they still have. Where one is missing and a host
 * holds the old word after all, its origin withdraws it again (`gossip.ts`).
 *
 * A member may say what it likes, and every host keeps it and passes it on. So of one origin there are {@link liveMax} guests at most, the same
 * ones on every host (`first-names.ts`).
 */
import { guestKey } from "../guests/state.ts";
import type { GossipEntry, GuestAdvert, HostAdvert } from "../messages.ts";
import { hashText, mix } from "../placement/rendezvous.ts";
import type { GuestId, HostId } from "../types.ts";
import { FirstNames } from "./first-names.ts";

/** Buckets of the digest. */
export const bucketCount = 64;
/** So many withdrawn words are remembered. @default 16,384: when a rack hands over a thousand guests, each of ten hosts says and withdraws that they are free */
export const marksMax = 16_384;
/**
 * Guests of which one origin may speak. @default 20,000: some thousand can run on a host, but while a rack hands over it also says of each guest of
 * the fleet that it is free, up to 10,000, and for ten minutes still of as many that policy has just replaced by others. About 17 MiB
 */
export const liveMax = 2 * 10_000;

/** One origin's word about one guest. */
export interface HeardGuest {
  readonly origin: HostId;
  readonly advert: GuestAdvert;
}

/** How a store differs from the usual one. */
export interface GossipStoreInit {
  /** @default {@link liveMax} */
  readonly most?: number;
  /** An origin speaks of more guests than that, for the first time in its life. */
  readonly onOverflow?: (origin: HostId) => void;
}

/** What is known of one origin beside its words. */
interface Origin {
  readonly life: number;
  /** Guests of which it speaks. */
  guests: number;
  /** Present once there were too many. */
  first?: FirstNames;
}

/** The store of one host. */
export class GossipStore {
  readonly #most: number;
  readonly #onOverflow: (origin: HostId) => void;
  readonly #entries = new Map<string, GossipEntry>();
  readonly #digests = new Uint32Array(bucketCount);
  readonly #buckets: Set<string>[] = Array.from({ length: bucketCount }, () => new Set());
  readonly #origins = new Map<HostId, Origin>();
  readonly #byGuest = new Map<GuestId, Map<HostId, GuestAdvert>>();
  readonly #byUuid = new Map<string, Set<string>>();
  readonly #hosts = new Map<HostId, HostAdvert>();
  /** Ids of withdrawn words, the oldest first. */
  readonly #marks = new Set<string>();

  constructor({ most = liveMax, onOverflow = () => {} }: GossipStoreInit = {}) {
    this.#most = most;
    this.#onOverflow = onOverflow;
  }

  /** Takes an entry; true when it was news. */
  apply(entry: GossipEntry): boolean {
    if (!isUnderItsKey(entry)) return false;
    const known = this.#origins.get(entry.origin);
    if (known !== undefined && entry.life < known.life) return false;
    const origin = known?.life === entry.life ? known : this.#beginLife(entry);
    const id = entryId(entry.origin, entry.key);
    const old = this.#entries.get(id);
    if (old !== undefined && old.seq >= entry.seq) return false;
    const isOneMore = entry.body?.kind === "guest" && (old === undefined || old.body === null);
    if (isOneMore && origin.guests >= this.#most && !this.#makeRoom(origin, entry)) return false;
    if (old !== undefined) this.#remove(id, old);
    this.#entries.set(id, entry);
    this.#toggle(id, entry);
    this.#buckets[bucketOf(id)]?.add(id);
    this.#index(entry);
    if (entry.body === null) this.#mark(id);
    return true;
  }

  /** Whether a word that is not here yet would be kept: what would not is not asked for. */
  hasRoom({ origin, key, life }: Pick<GossipEntry, "origin" | "key" | "life">): boolean {
    const known = this.#origins.get(origin);
    if (known?.first === undefined || life > known.life || known.guests < this.#most) return true;
    return key === "host" || key <= (known.first.last ?? "");
  }

  /** Where an origin speaks of too many guests, the last by name gives way, which may be the new one. */
  #makeRoom(known: Origin, { origin, key }: GossipEntry): boolean {
    if (known.first === undefined) {
      known.first = new FirstNames(this.#guestKeysOf(origin));
      this.#onOverflow(origin);
    }
    const { last = "" } = known.first;
    const id = entryId(origin, last);
    const entry = this.#entries.get(id);
    if (key > last || entry === undefined) return false;
    this.#remove(id, entry);
    return true;
  }

  #guestKeysOf(origin: HostId): readonly string[] {
    return this.all().flatMap((entry) => (entry.origin === origin && entry.body?.kind === "guest" ? [entry.key] : []));
  }

  #mark(id: string): void {
    this.#marks.add(id);
    for (const oldest of this.#marks) {
      if (this.#marks.size <= marksMax) return;
      const entry = this.#entries.get(oldest);
      if (entry !== undefined) this.#remove(oldest, entry);
    }
  }

  get(origin: HostId, key: string): GossipEntry | undefined {
    return this.#entries.get(entryId(origin, key));
  }

  /** What hosts say of themselves. */
  get hosts(): ReadonlyMap<HostId, HostAdvert> {
    return this.#hosts;
  }

  /** What each origin says of one guest. */
  guest(guest: GuestId): ReadonlyMap<HostId, GuestAdvert> {
    return this.#byGuest.get(guest) ?? emptyAdverts;
  }

  /** Everything that is said of one UUID, whatever the guests are called. */
  uuid(uuid: string): readonly HeardGuest[] {
    const heard: HeardGuest[] = [];
    for (const id of this.#byUuid.get(uuid) ?? []) {
      const entry = this.#entries.get(id);
      if (entry?.body?.kind === "guest") heard.push({ origin: entry.origin, advert: entry.body });
    }
    return heard;
  }

  get digests(): readonly number[] {
    return [...this.#digests];
  }

  /** Buckets whose digest differs from a peer's. */
  differing(digests: readonly number[]): readonly number[] {
    const buckets: number[] = [];
    for (let b = 0; b < bucketCount; b += 1) if (digests[b] !== this.#digests[b]) buckets.push(b);
    return buckets;
  }

  /** All entries of some buckets. */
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

  #beginLife({ origin, life }: GossipEntry): Origin {
    const begun: Origin = { life, guests: 0 };
    const isKnown = this.#origins.delete(origin);
    if (isKnown) for (const [id, entry] of this.#entries) if (entry.origin === origin) this.#remove(id, entry);
    this.#origins.set(origin, begun);
    return begun;
  }

  #remove(id: string, entry: GossipEntry): void {
    this.#entries.delete(id);
    this.#marks.delete(id);
    this.#toggle(id, entry);
    this.#buckets[bucketOf(id)]?.delete(id);
    const { body, origin } = entry;
    if (body?.kind === "host") this.#hosts.delete(origin);
    if (body?.kind !== "guest") return;
    const known = this.#origins.get(origin);
    if (known !== undefined) known.guests -= 1;
    known?.first?.delete(entry.key);
    drop(this.#byGuest, body.guest, origin);
    drop(this.#byUuid, body.uuid, id);
  }

  #index(entry: GossipEntry): void {
    const { body, origin } = entry;
    if (body?.kind === "host") this.#hosts.set(origin, body);
    if (body?.kind !== "guest") return;
    const known = this.#origins.get(origin);
    if (known !== undefined) known.guests += 1;
    known?.first?.add(entry.key);
    put(this.#byGuest, body.guest, () => new Map<HostId, GuestAdvert>()).set(origin, body);
    put(this.#byUuid, body.uuid, () => new Set<string>()).add(entryId(origin, entry.key));
  }

  #toggle(id: string, entry: GossipEntry): void {
    if (entry.body === null) return;
    const bucket = bucketOf(id);
    const hash = mix(hashText(id) ^ mix(entry.seq + Math.imul(entry.life, 0x9e3779b1)));
    this.#digests[bucket] = (this.#digests[bucket] ?? 0) ^ hash;
  }
}

/** One guest has one word of an origin; under made-up keys there would be many, and what a host says of itself is long. */
function isUnderItsKey({ key, body }: GossipEntry): boolean {
  if (body === null) return true;
  return key === (body.kind === "host" ? "host" : guestKey(body.guest));
}

const emptyAdverts: ReadonlyMap<HostId, GuestAdvert> = new Map();

/** The bucket that an entry's id falls into. */
export function bucketOf(id: string): number {
  return hashText(id) % bucketCount;
}

/** One id per origin and key. */
export function entryId(origin: HostId, key: string): string {
  return `${origin}\n${key}`;
}

/** Takes one out, and the whole set with its last. */
function drop<K, T>(sets: Map<K, { delete(key: T): boolean; readonly size: number }>, key: K, item: T): void {
  const set = sets.get(key);
  set?.delete(item);
  if (set?.size === 0) sets.delete(key);
}

function put<K, V>(map: Map<K, V>, key: K, make: () => V): V {
  const found = map.get(key);
  if (found !== undefined) return found;
  const made = make();
  map.set(key, made);
  return made;
}
