/**
 * Spreads adverts: pushed on change, repaired by comparing digests, and exchanged in full on connect.
 *
 * Gossip serves placement, status and the detection of duplicates. In quorum mode it never grants anything: a host asks
 * the voters before it acts on an advert.
 */
import type { ReachablePeer } from "../base/events.ts";
import type { ReceivedEntry } from "../base/host.ts";
import type { Membership } from "../base/membership.ts";
import type { Outbox } from "../base/outbox.ts";
import type { Random } from "../base/random.ts";
import type { Now } from "../base/time.ts";
import type { HostId } from "../base/types.ts";
import {
  entriesPerMessage,
  type GossipEntry,
  type GossipMessage,
  type GuestAdvert,
  type HostAdvert,
} from "../formats/messages.ts";
import { bucketCount, GossipStore, liveMax } from "./store.ts";

/** Interval at which digests go to one random peer while adverts are changing. */
const gossipMs = 2_000;
/** Digest interval after {@link activePeriodMs} without a change. @default 10 s: there are no updates to lose */
const quietMs = 10_000;
/** Digests are sent every {@link gossipMs} for this long after a change, so each host sends and receives ten. */
const activePeriodMs = 20_000;
/** A store with more entries than this is compared only every {@link floodedMs} while guest adverts keep arriving. */
const largeStore = 128;
const floodedMs = 60_000;
/** A fully connected host republishes its advert this often, for operators and for failures that links do not show. */
const repeatMs = 30_000;
/** Above this fleet size the republish interval grows, so that the rate of adverts at each host stays constant. */
const repeatHosts = 15;
/** A host without a direct link whose advert arrived within this time may need this host's adverts relayed too. */
const unlinkedMs = 60_000;
/** Due work waits this long for another wake-up, usually the lease renewal. */
const slackMs = 1_000;
/** From this fleet size on, host adverts are refreshed more slowly, so that traffic grows only linearly. */
const refreshHosts = 30;
/** Entries named in one summary: 400 of at most 150 bytes stay below 64 KiB. */
const summaryEntries = 400;
/** Twice the highest first run number. Summaries are not signed, and must not exhaust a host's numbers. */
const runNumberMax = 2 ** 49;

export interface GossipDependencies {
  readonly outbox: Outbox;
  readonly membership: Membership;
  readonly random: Random;
}

export class Gossip {
  readonly store = new GossipStore({ onOverflow: (origin) => this.#logOverflow(origin) });
  readonly #deps: GossipDependencies;
  readonly #self: HostId;
  /** The agent's run number, or a higher one if peers still hold this host's entries from before a disk wipe. */
  #runNumber: number;
  /** When a peer first listed an entry of this host's name with a higher run number. */
  #hiddenSinceMs: number | undefined;
  readonly #peers = new Set<HostId>();
  readonly #lastSeenMs = new Map<HostId, number>();
  #linked: ReadonlySet<HostId> = new Set();
  /**
   * The peers that have sent their current host advert directly since they connected. Until then, a link does not show
   * that their stored adverts are current.
   */
  readonly #advertisedDirectly = new Set<HostId>();
  readonly #pending = new Map<string, GossipEntry>();
  readonly #directRecipients = new Map<string, Set<HostId>>();
  readonly #publishedJson = new Map<string, string>();
  readonly #arrivedMs = new WeakMap<GossipEntry, number>();
  readonly #overfull = new Set<HostId>();
  #updates: GossipEntry[] = [];
  #seq = 0;
  #nextDigestMs: number;
  #nextRefreshMs: number;
  /** A peer has connected and has not received this host's advert since. */
  #hasNewPeer = true;
  #republishedMs = Number.NEGATIVE_INFINITY;
  #lastChangeMs: number;
  #lastGuestChangeMs = Number.NEGATIVE_INFINITY;
  #digestedMs = Number.NEGATIVE_INFINITY;
  /** The peer from which this host is fetching a large part of the store. */
  #source = { host: "", untilMs: Number.NEGATIVE_INFINITY };

  constructor(deps: GossipDependencies, init: { readonly self: HostId; readonly life: number }, now: Now) {
    this.#deps = deps;
    this.#self = init.self;
    this.#runNumber = init.life;
    this.#nextDigestMs = now.bootMs + gossipMs * deps.random.next();
    this.#nextRefreshMs = now.bootMs + gossipMs;
    this.#lastChangeMs = now.bootMs;
  }

  get nextWakeMs(): number {
    return Math.min(this.#nextDigestMs, this.#nextRefreshMs) + slackMs;
  }

  /** Interval at which a host proves that it is alive, through its links or its advert. */
  get refreshMs(): number {
    return gossipMs * Math.max(1, this.store.hosts.size / refreshHosts);
  }

  /** When a host was last known to be alive (boot time), directly or through other hosts. */
  lastSeenMs(host: HostId): number | undefined {
    return host === this.#self ? Number.POSITIVE_INFINITY : this.#lastSeenMs.get(host);
  }

  /** When the host's newest entry for the key arrived (boot time), directly or through other hosts. */
  arrivedMs(host: HostId, key: string): number | undefined {
    const entry = this.store.get(host, key);
    return entry === undefined ? undefined : this.#arrivedMs.get(entry);
  }

  /** A null `body` withdraws the advert. */
  advertise(key: string, body: HostAdvert | GuestAdvert | null, now: Now): void {
    const text = body === null ? "" : JSON.stringify(body);
    if ((this.#publishedJson.get(key) ?? "") === text) return;
    if (body === null) this.#publishedJson.delete(key);
    else this.#publishedJson.set(key, text);
    this.#lastChangeMs = now.bootMs;
    this.#publish(key, body);
  }

  /** Publishes an unchanged advert under a new version. */
  republish(key: string): void {
    const body = this.store.get(this.#self, key)?.body;
    if (body !== undefined && body !== null) this.#publish(key, body);
  }

  #publish(key: string, body: HostAdvert | GuestAdvert | null): void {
    this.#seq += 1;
    const entry: GossipEntry = { origin: this.#self, life: this.#runNumber, seq: this.#seq, key, body };
    this.store.apply(entry);
    this.#pending.set(key, entry);
  }

  /** Also sends this step's entry for the key directly to a host that is waiting for it. */
  sendDirectly(key: string, to: HostId): void {
    this.#directRecipients.set(key, (this.#directRecipients.get(key) ?? new Set<HostId>()).add(to));
  }

  /** Returns all stored entries, each with the time since it arrived. */
  entries(now: Now): readonly ReceivedEntry[] {
    return this.store.all().map((entry) => {
      const arrivedMs = this.#arrivedMs.get(entry) ?? now.bootMs;
      return { entry, ageMs: entry.origin === this.#self ? 0 : now.bootMs - arrivedMs };
    });
  }

  takeUpdates(): readonly GossipEntry[] {
    const updates = this.#updates;
    this.#updates = [];
    return updates;
  }

  /** Publishes this step's changes. The host advert goes last, so that peers learn a new agent run's guests first. */
  flush(): void {
    if (this.#pending.size === 0) return;
    const entries = [...this.#pending.values()].sort(hostLast);
    for (const [key, hosts] of this.#directRecipients) {
      const entry = this.#pending.get(key);
      if (entry !== undefined) for (const to of hosts) this.#push(to, [entry]);
    }
    this.#directRecipients.clear();
    this.#pending.clear();
    this.#push("*", entries);
  }

  tick(now: Now): void {
    if (now.bootMs >= this.#nextRefreshMs) {
      this.#nextRefreshMs = now.bootMs + this.refreshMs;
      const own = this.store.get(this.#self, "host")?.body;
      if (own?.kind === "host" && this.#mustRepeat(now)) {
        this.#hasNewPeer = false;
        this.#republishedMs = now.bootMs;
        this.#publish("host", own);
      }
    }
    if (now.bootMs < this.#nextDigestMs) return;
    this.#nextDigestMs =
      now.bootMs + Math.max(this.#minIntervalMs, now.bootMs - this.#lastChangeMs < activePeriodMs ? gossipMs : quietMs);
    if (this.#isFlooded(now) && now.bootMs - this.#digestedMs < floodedMs) return;
    this.#digestedMs = now.bootMs;
    const peer = this.#deps.random.pick([...this.#peers]);
    if (peer !== undefined) this.#sendDigest(peer);
  }

  /** Minimum gap between republishes or digests in a large fleet. A host advert stays valid over twice as long. */
  get #minIntervalMs(): number {
    return this.store.hosts.size > repeatHosts ? this.#deps.membership.config.profile.fenceMs / 2 : 0;
  }

  /** Digests always differ while updates are in flight, and comparing a large store costs more than the updates. */
  #isFlooded(now: Now): boolean {
    return now.bootMs - this.#lastGuestChangeMs < 2 * gossipMs && this.store.all().length > largeStore;
  }

  /**
   * A live link shows that a host is up, and its batch numbers show that no entry is missing. So the host advert is
   * republished mainly when links are not enough: while some member is reachable only through others, and may have no
   * other evidence of this host.
   */
  #mustRepeat(now: Now): boolean {
    if (now.bootMs - this.#republishedMs < this.#minIntervalMs) return false;
    const pauseMs = repeatMs * Math.max(1, this.store.hosts.size / repeatHosts);
    if (this.#hasNewPeer || now.bootMs - this.#republishedMs >= pauseMs) return true;
    for (const host of this.store.hosts.keys()) {
      if (host === this.#self || this.#linked.has(host)) continue;
      if (now.bootMs - (this.#lastSeenMs.get(host) ?? Number.NEGATIVE_INFINITY) < unlinkedMs) return true;
    }
    return false;
  }

  /** Both sides start a full exchange on connect. The peer may have begun an agent run that is not known yet. */
  onConnected(peer: HostId, now: Now): void {
    if (peer === this.#self) return;
    this.#peers.add(peer);
    this.#advertisedDirectly.delete(peer);
    this.#hasNewPeer = true;
    this.#lastChangeMs = now.bootMs;
    this.#sendDigest(peer);
  }

  /** Drops all that a former host has advertised. Its successor's run number may be lower. */
  forget(host: HostId): void {
    this.store.forget(host);
    for (const each of [this.#peers, this.#lastSeenMs, this.#advertisedDirectly, this.#overfull]) each.delete(host);
  }

  /** Records the connected peers. Traffic on a link proves that the peer is alive, just as its advert does. */
  onReachablePeers(peers: readonly ReachablePeer[], now: Now): void {
    this.#linked = new Set(peers.map(({ host }) => host));
    for (const { host, ageMs } of peers) {
      const seenMs = now.bootMs - ageMs;
      if (this.#advertisedDirectly.has(host) && seenMs > (this.#lastSeenMs.get(host) ?? 0))
        this.#lastSeenMs.set(host, seenMs);
    }
  }

  onMessage(from: HostId, message: GossipMessage, now: Now): void {
    if (from === this.#self) return;
    this.#peers.add(from);
    switch (message.kind) {
      case "gossip-push":
        if (from === this.#source.host && message.entries.length === entriesPerMessage)
          this.#source.untilMs = now.bootMs + gossipMs;
        for (const entry of message.entries) {
          this.#receive(entry, now);
          const isItself = entry.origin === from && entry.key === "host";
          if (isItself && entry.life === this.store.get(from, "host")?.life) this.#advertisedDirectly.add(from);
        }
        return;
      case "gossip-digest":
        this.#onDigest(from, message.digests, now);
        return;
      case "gossip-summary":
        if (message.buckets.length > 0) this.#lastChangeMs = now.bootMs;
        this.#outrankPredecessor(message.have, now);
        this.#compare(from, message.buckets, message.have, now);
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
    // Entries from this host's earlier runs are only a hint, and must not be stored next to its current ones.
    if (entry.origin !== this.#self && !this.store.apply(entry)) return;
    if (entry.origin === this.#self && this.#hidesOwnEntry(entry)) this.#raiseRunNumber(entry.life);
    if (entry.origin === this.#self && entry.life >= this.#runNumber) {
      // A peer missed this withdrawal, and its tombstone has since been dropped.
      if (entry.body !== null && !this.#publishedJson.has(entry.key)) this.#publish(entry.key, null);
      return;
    }
    this.#arrivedMs.set(entry, now.bootMs);
    if (entry.key === "host") this.#lastSeenMs.set(entry.origin, now.bootMs);
    else {
      this.#lastChangeMs = now.bootMs;
      this.#lastGuestChangeMs = now.bootMs;
    }
    this.#updates.push(entry);
  }

  /** Logs once per host, because a flooding host can begin any number of agent runs. */
  #logOverflow(host: HostId): void {
    if (this.#overfull.has(host)) return;
    this.#overfull.add(host);
    const text = `${host} reports more than ${liveMax} guests, the limit for a fleet: the rest are ignored`;
    this.#deps.outbox.log({ level: "warning", code: "GOSSIP_FLOODED", host, text });
  }

  /**
   * Whether peers prefer this entry of another agent run to what this host publishes. The first run number after a
   * wiped disk is random, and a clone can arrive at a higher run number than this host, or at the same one.
   */
  #hidesOwnEntry(entry: GossipEntry): boolean {
    const own = this.store.get(this.#self, entry.key);
    return entry.life > this.#runNumber || (own !== undefined && isNewer(entry, own) && entry.life === this.#runNumber);
  }

  /**
   * Raises the run number above that of a replaced host whose entries a peer keeps, as releases up to 0.4.0 do. Such
   * entries stay in its summaries but never arrive, because the transport rejects the former key.
   */
  #outrankPredecessor(have: readonly Version[], now: Now): void {
    const life = have.find((v) => v.origin === this.#self && v.life > this.#runNumber && v.life < runNumberMax)?.life;
    if (life === undefined) return;
    this.#hiddenSinceMs ??= now.bootMs;
    if (now.bootMs - this.#hiddenSinceMs >= gossipMs) this.#raiseRunNumber(life);
  }

  #raiseRunNumber(life: number): void {
    const published = [...this.#publishedJson.keys()].map(
      (key) => [key, this.store.get(this.#self, key)?.body] as const,
    );
    this.#runNumber = life + 1;
    this.#hiddenSinceMs = undefined;
    for (const [key, body] of published) if (body !== undefined) this.#publish(key, body);
  }

  /**
   * A host that has just started connects to all peers at once, and each would send it the whole store. So one peer at
   * a time does that, and the others exchange only their own entries with it.
   */
  #fetchesAllFrom(peer: HostId, now: Now): boolean {
    if (now.bootMs >= this.#source.untilMs) this.#source = { host: peer, untilMs: now.bootMs + gossipMs };
    if (this.#source.host !== peer) this.#digestedMs = Number.NEGATIVE_INFINITY;
    return this.#source.host === peer;
  }

  #onDigest(from: HostId, digests: readonly number[], now: Now): void {
    const differing = this.store.differing(digests);
    if (differing.length < bucketCount || this.#fetchesAllFrom(from, now)) this.#sendSummary(from, differing);
    else {
      const own = [...this.#publishedJson.keys()].flatMap((key) => this.store.get(this.#self, key) ?? []);
      this.#push(from, own.sort(hostLast));
    }
  }

  #compare(from: HostId, buckets: readonly number[], have: readonly Version[], now: Now): void {
    const theirs = new Map(have.map((v) => [`${v.origin}\n${v.key}`, v]));
    const newer = this.store
      .inBuckets(buckets)
      .filter((mine) => isNewer(mine, theirs.get(`${mine.origin}\n${mine.key}`)));
    const missing = have.filter((v) => isNewer(v, this.store.get(v.origin, v.key)) && this.store.hasCapacity(v));
    const wantsAll = missing.length <= largeStore || this.#fetchesAllFrom(from, now);
    const want = wantsAll ? missing : missing.filter(({ origin }) => origin === from);
    this.#push(from, newer);
    for (let at = 0; at < want.length; at += summaryEntries)
      this.#deps.outbox.send(from, {
        kind: "gossip-want",
        ...this.#header(),
        want: want.slice(at, at + summaryEntries).map(({ origin, key }) => ({ origin, key })),
      });
  }

  #sendDigest(peer: HostId): void {
    this.#deps.outbox.send(peer, { kind: "gossip-digest", ...this.#header(), digests: this.store.digests });
  }

  /** A bucket is never split across messages, so an unlisted entry is known to be missing. */
  #sendSummary(peer: HostId, buckets: readonly number[]): void {
    let batch: number[] = [];
    let have: Version[] = [];
    const flush = () => {
      if (batch.length > 0)
        this.#deps.outbox.send(peer, { kind: "gossip-summary", ...this.#header(), buckets: batch, have });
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
        ...this.#header(),
        entries: entries.slice(at, at + entriesPerMessage),
      });
  }

  #header() {
    return { fleet: this.#deps.membership.fleet, cfg: this.#deps.membership.config.number };
  }
}

interface Version {
  readonly origin: HostId;
  readonly key: string;
  readonly life: number;
  readonly seq: number;
}

function hostLast(a: GossipEntry, b: GossipEntry): number {
  return Number(a.key === "host") - Number(b.key === "host");
}

function isNewer(a: Pick<Version, "life" | "seq">, b: Pick<Version, "life" | "seq"> | undefined): boolean {
  return b === undefined || a.life > b.life || (a.life === b.life && a.seq > b.seq);
}
