/**
 * Spreading what each host knows: pushed when it changes, repaired by digests, complete on connect.
 *
 * Gossip is for placement, for status and for finding duplicates. In quorum mode it never grants anything: a host that acts on
 * it asks the voters first.
 */
import type { ReachablePeer } from "../events.ts";
import type { ReceivedEntry } from "../host.ts";
import type { Membership } from "../membership.ts";
import {
  entriesPerMessage,
  type GossipEntry,
  type GossipMessage,
  type GuestAdvert,
  type HostAdvert,
} from "../messages.ts";
import type { Outbox } from "../outbox.ts";
import type { Random } from "../random.ts";
import type { Now } from "../time.ts";
import type { HostId } from "../types.ts";
import { GossipStore, liveMax } from "./store.ts";

/** A: digests go to one random peer this often while there is news. */
export const gossipMs = 2_000;
/** And this often when there was none for {@link newsMs}. @default 10 s: they repair what was lost, and nothing is said that could be */
const quietMs = 10_000;
/** For so long after the last news digests come every {@link gossipMs}: each host gets and sends ten. */
const newsMs = 20_000;
/** A store of more entries is compared only this often while news of guests keeps coming. */
const largeStore = 128;
const floodedMs = 60_000;
/** A host to which every link stands repeats its word about itself this often: for operators who read it, and for what links do not show. */
const repeatMs = 30_000;
/** In a fleet of more hosts than these more seldom, so that each hears no more such words than there. */
const repeatHosts = 15;
/** A host that was heard of within this time without a link to it may not hear this one either, except through others. */
const unlinkedMs = 60_000;
/** What is due waits this long for something else to wake the host: the renewal of its lease, mostly. */
const slackMs = 1_000;
/** From this many hosts on, host adverts are refreshed more slowly, so that the fleet's traffic grows by n and not n x n. */
const refreshHosts = 30;
/** Entries named in one summary: 400 of at most 150 bytes stay below 64 KiB. */
const summaryEntries = 400;

/** What gossip needs of its host. */
export interface GossipDependencies {
  readonly outbox: Outbox;
  readonly membership: Membership;
  readonly random: Random;
}

/** One host's gossip: what it says, what it heard, and to whom it repeats it. */
export class Gossip {
  readonly store = new GossipStore({ onOverflow: (origin) => this.#tellOverflow(origin) });
  readonly #deps: GossipDependencies;
  readonly #self: HostId;
  /** The agent's life, or one above what others still hold of a disk that was wiped since. */
  #life: number;
  readonly #peers = new Set<HostId>();
  readonly #heardMs = new Map<HostId, number>();
  /** Peers to which a link stands. */
  #linked: ReadonlySet<HostId> = new Set();
  /** Of those that connected: which have said since then, directly, who they are now. Before that a link says nothing of what they do. */
  readonly #spoken = new Set<HostId>();
  readonly #pending = new Map<string, GossipEntry>();
  readonly #hurried = new Map<string, HostId>();
  readonly #texts = new Map<string, string>();
  readonly #arrivedMs = new WeakMap<GossipEntry, number>();
  /** Hosts that were told to speak of too many guests. */
  readonly #overfull = new Set<HostId>();
  #news: GossipEntry[] = [];
  #seq = 0;
  #nextDigestMs: number;
  #nextRefreshMs: number;
  /** A peer connected that has not heard this host's word about itself since. */
  #isAwaited = true;
  #saidMs = Number.NEGATIVE_INFINITY;
  #newsMs: number;
  #guestNewsMs = Number.NEGATIVE_INFINITY;
  #digestedMs = Number.NEGATIVE_INFINITY;

  constructor(deps: GossipDependencies, init: { readonly self: HostId; readonly life: number }, now: Now) {
    this.#deps = deps;
    this.#self = init.self;
    this.#life = init.life;
    this.#nextDigestMs = now.bootMs + gossipMs * deps.random.next();
    this.#nextRefreshMs = now.bootMs + gossipMs;
    this.#newsMs = now.bootMs;
  }

  get nextWakeMs(): number {
    return Math.min(this.#nextDigestMs, this.#nextRefreshMs) + slackMs;
  }

  /** How often a host shows that it is there, by its links or by its word. Milliseconds. */
  get refreshMs(): number {
    return gossipMs * Math.max(1, this.store.hosts.size / refreshHosts);
  }

  /** Boot-time moment at which a host was last heard of, by itself or through others. */
  heardMs(host: HostId): number | undefined {
    return host === this.#self ? Number.POSITIVE_INFINITY : this.#heardMs.get(host);
  }

  /** Boot-time moment at which its newest word about a key came, by itself or through others. */
  arrivedMs(host: HostId, key: string): number | undefined {
    const entry = this.store.get(host, key);
    return entry === undefined ? undefined : this.#arrivedMs.get(entry);
  }

  /** Says something, or with `null` withdraws it; nothing happens when it was said before. */
  advertise(key: string, body: HostAdvert | GuestAdvert | null, now: Now): void {
    const text = body === null ? "" : JSON.stringify(body);
    if ((this.#texts.get(key) ?? "") === text) return;
    if (body === null) this.#texts.delete(key);
    else this.#texts.set(key, text);
    this.#newsMs = now.bootMs;
    this.#say(key, body);
  }

  #say(key: string, body: HostAdvert | GuestAdvert | null): void {
    this.#seq += 1;
    const entry: GossipEntry = { origin: this.#self, life: this.#life, seq: this.#seq, key, body };
    this.store.apply(entry);
    this.#pending.set(key, entry);
  }

  /** What this step says under the key also goes straight to a host that waits for it. */
  hurry(key: string, to: HostId): void {
    this.#hurried.set(key, to);
  }

  /** Everything that is in the store, with its age here. */
  heard(now: Now): readonly ReceivedEntry[] {
    return this.store.all().map((entry) => {
      const arrivedMs = this.#arrivedMs.get(entry) ?? now.bootMs;
      return { entry, ageMs: entry.origin === this.#self ? 0 : now.bootMs - arrivedMs };
    });
  }

  /** News since the last call, other hosts' only. */
  takeNews(): readonly GossipEntry[] {
    const news = this.#news;
    this.#news = [];
    return news;
  }

  /** Publishes what changed in this step, the host's own advert last: a new life speaks of its guests first. */
  flush(): void {
    if (this.#pending.size === 0) return;
    const entries = [...this.#pending.values()].sort((a, b) => Number(a.key === "host") - Number(b.key === "host"));
    for (const [key, to] of this.#hurried)
      this.#push(
        to,
        entries.filter((entry) => entry.key === key),
      );
    this.#hurried.clear();
    this.#pending.clear();
    this.#push("*", entries);
  }

  tick(now: Now): void {
    if (now.bootMs >= this.#nextRefreshMs) {
      this.#nextRefreshMs = now.bootMs + this.refreshMs;
      const own = this.store.get(this.#self, "host")?.body;
      if (own?.kind === "host" && this.#mustRepeat(now)) {
        this.#isAwaited = false;
        this.#saidMs = now.bootMs;
        this.#say("host", own);
      }
    }
    if (now.bootMs < this.#nextDigestMs) return;
    this.#nextDigestMs = now.bootMs + Math.max(this.#restMs, now.bootMs - this.#newsMs < newsMs ? gossipMs : quietMs);
    if (this.#isFlooded(now) && now.bootMs - this.#digestedMs < floodedMs) return;
    this.#digestedMs = now.bootMs;
    const peer = this.#deps.random.pick([...this.#peers]);
    if (peer !== undefined) this.#sendDigest(peer);
  }

  /** In a large fleet, the least between two repetitions or digests: a host's word is believed for more than twice as long. */
  get #restMs(): number {
    return this.store.hosts.size > repeatHosts ? this.#deps.membership.config.profile.fenceMs / 2 : 0;
  }

  /** While news is on its way digests always differ, and to compare a large store costs more than the news itself. */
  #isFlooded(now: Now): boolean {
    return now.bootMs - this.#guestNewsMs < 2 * gossipMs && this.store.all().length > largeStore;
  }

  /**
   * A link that stands shows that a host is there, and the numbers of its batches that nothing it said is missing. So its word about
   * itself is repeated where links do not reach: while a member is heard of through others only, which may hear this host no other way.
   */
  #mustRepeat(now: Now): boolean {
    if (now.bootMs - this.#saidMs < this.#restMs) return false;
    const pauseMs = repeatMs * Math.max(1, this.store.hosts.size / repeatHosts);
    if (this.#isAwaited || now.bootMs - this.#saidMs >= pauseMs) return true;
    for (const host of this.store.hosts.keys()) {
      if (host === this.#self || this.#linked.has(host)) continue;
      if (now.bootMs - (this.#heardMs.get(host) ?? Number.NEGATIVE_INFINITY) < unlinkedMs) return true;
    }
    return false;
  }

  /** A connection came up: a full exchange, begun by both sides. The peer may have begun a new life, of which nothing is known yet. */
  onConnected(peer: HostId, now: Now): void {
    if (peer === this.#self) return;
    this.#peers.add(peer);
    this.#spoken.delete(peer);
    this.#isAwaited = true;
    this.#newsMs = now.bootMs;
    this.#sendDigest(peer);
  }

  /** Links that stand, and when something last came over them: as good as the peer's own word that it is there. */
  onHeard(peers: readonly ReachablePeer[], now: Now): void {
    this.#linked = new Set(peers.map(({ host }) => host));
    for (const { host, ageMs } of peers) {
      const heardMs = now.bootMs - ageMs;
      if (this.#spoken.has(host) && heardMs > (this.#heardMs.get(host) ?? 0)) this.#heardMs.set(host, heardMs);
    }
  }

  onMessage(from: HostId, message: GossipMessage, now: Now): void {
    if (from === this.#self) return;
    this.#peers.add(from);
    switch (message.kind) {
      case "gossip-push":
        for (const entry of message.entries) {
          this.#receive(entry, now);
          const isItself = entry.origin === from && entry.key === "host";
          if (isItself && entry.life === this.store.get(from, "host")?.life) this.#spoken.add(from);
        }
        return;
      case "gossip-digest":
        this.#sendSummary(from, this.store.differing(message.digests));
        return;
      case "gossip-summary":
        if (message.buckets.length > 0) this.#newsMs = now.bootMs;
        this.#compare(from, message.buckets, message.have);
        return;
      case "gossip-want": {
        const found = message.want.map(({ origin, key }) => this.store.get(origin, key));
        this.#push(
          from,
          found.filter((e): e is GossipEntry => e !== undefined),
        );
        return;
      }
    }
  }

  #receive(entry: GossipEntry, now: Now): void {
    // What others still hold of our own earlier lives is only a hint; it must not stand beside our own word.
    if (entry.origin !== this.#self && !this.store.apply(entry)) return;
    if (entry.origin === this.#self && entry.life > this.#life) this.#rise(entry.life);
    if (entry.origin === this.#self && entry.life >= this.#life) {
      // Withdrawn so long ago that its mark is gone, and a host missed it.
      if (entry.body !== null && !this.#texts.has(entry.key)) this.#say(entry.key, null);
      return;
    }
    this.#arrivedMs.set(entry, now.bootMs);
    if (entry.key === "host") this.#heardMs.set(entry.origin, now.bootMs);
    else {
      this.#newsMs = now.bootMs;
      this.#guestNewsMs = now.bootMs;
    }
    this.#news.push(entry);
  }

  /** Once for each host: one that floods may begin as many lives as it likes. */
  #tellOverflow(host: HostId): void {
    if (this.#overfull.has(host)) return;
    this.#overfull.add(host);
    const text = `${host} reports more than ${liveMax} guests, the limit for a fleet: the rest are ignored`;
    this.#deps.outbox.note({ level: "warning", code: "GOSSIP_FLOODED", host, text });
  }

  /**
   * Others hold a higher life of this host than its own: its disk was wiped, and a first life is drawn at random. Below theirs it
   * would never be heard again, so it goes above and says everything once more.
   */
  #rise(life: number): void {
    const said = [...this.#texts.keys()].map((key) => [key, this.store.get(this.#self, key)?.body] as const);
    this.#life = life + 1;
    for (const [key, body] of said) if (body !== undefined) this.#say(key, body);
  }

  #compare(from: HostId, buckets: readonly number[], have: readonly Version[]): void {
    const theirs = new Map(have.map((v) => [`${v.origin}\n${v.key}`, v]));
    const newer = this.store
      .inBuckets(buckets)
      .filter((mine) => isNewer(mine, theirs.get(`${mine.origin}\n${mine.key}`)));
    const want = have.filter((v) => isNewer(v, this.store.get(v.origin, v.key)) && this.store.hasRoom(v));
    this.#push(from, newer);
    for (let at = 0; at < want.length; at += summaryEntries)
      this.#deps.outbox.send(from, {
        kind: "gossip-want",
        ...this.#head(),
        want: want.slice(at, at + summaryEntries).map(({ origin, key }) => ({ origin, key })),
      });
  }

  #sendDigest(peer: HostId): void {
    this.#deps.outbox.send(peer, { kind: "gossip-digest", ...this.#head(), digests: this.store.digests });
  }

  /** What this host has in the buckets that differ; whole buckets per message, so that absence means something. */
  #sendSummary(peer: HostId, buckets: readonly number[]): void {
    let batch: number[] = [];
    let have: Version[] = [];
    const flush = () => {
      if (batch.length > 0)
        this.#deps.outbox.send(peer, { kind: "gossip-summary", ...this.#head(), buckets: batch, have });
      batch = [];
      have = [];
    };
    for (const bucket of buckets) {
      const entries = this.store.inBuckets([bucket]);
      if (have.length + entries.length > summaryEntries) flush();
      batch.push(bucket);
      have.push(...entries.map(({ origin, key, life, seq }) => ({ origin, key, life, seq })));
    }
    flush();
  }

  #push(to: HostId | "*", entries: readonly GossipEntry[]): void {
    for (let at = 0; at < entries.length; at += entriesPerMessage)
      this.#deps.outbox.send(to, {
        kind: "gossip-push",
        ...this.#head(),
        entries: entries.slice(at, at + entriesPerMessage),
      });
  }

  #head() {
    return { fleet: this.#deps.membership.fleet, cfg: this.#deps.membership.config.number };
  }
}

interface Version {
  readonly origin: HostId;
  readonly key: string;
  readonly life: number;
  readonly seq: number;
}

function isNewer(a: Pick<Version, "life" | "seq">, b: Pick<Version, "life" | "seq"> | undefined): boolean {
  return b === undefined || a.life > b.life || (a.life === b.life && a.seq > b.seq);
}
