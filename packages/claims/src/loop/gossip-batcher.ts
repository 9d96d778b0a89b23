/**
 * Batches gossip before it is published.
 *
 * Claiming and starting one guest changes its advert five times within milliseconds. Each publication is signed, sent
 * to every host, verified and relayed, which costs each host about a millisecond just while the votes on that guest are
 * in flight. So pushes are delayed, the newest entry for each key replaces older ones, and votes go first. Gossip may
 * be late or lost anyway, so nothing depends on when it is sent.
 *
 * On an overloaded host, detected by a late timer, the delay grows. A state that flips back and forth meanwhile is
 * published once, so that an overloaded fleet is not also flooded with gossip.
 */
import { entriesPerMessage, type GossipEntry, type GossipPush } from "../formats/messages.ts";

export interface BatchTimer {
  /** The current time, from an arbitrary origin. */
  nowMs(): number;
  /** Calls `work` once after `ms`. @returns a function that cancels the call */
  after(ms: number, work: () => void): () => void;
}

/** The delay without overload. @default 20 ms: longer than a claim takes, and 1% of the digest interval */
export const gossipDelayMs = 20;
/** @default 2 s: one digest interval, which leaves two more before a silent host's adverts become stale */
export const gossipDelayMaxMs = 2_000;
/** A timer that fires later than this indicates an overloaded event loop; less is ordinary jitter. */
const lateMs = 25;
/** The delay is this multiple of the timer's lateness, so that publishing takes at most a tenth of the loop's time. */
const latenessFactor = 10;
/** Every publication is work for every host, so above this fleet size delays grow, by at most {@link scaleMax}. */
const fewHosts = 10;
const scaleMax = 8;
/** After this long without a publication, the delay is reset to its minimum. */
const resetAfterMs = 30_000;

export class GossipBatcher {
  readonly #publish: (push: GossipPush) => void;
  readonly #timer: BatchTimer;
  readonly #hosts: () => number;
  readonly #entries = new Map<string, GossipEntry>();
  #head: GossipPush | undefined;
  #cancelTimer: (() => void) | undefined;
  #delayMs = gossipDelayMs;
  #dueMs = 0;
  #firedMs = 0;

  constructor(publish: (push: GossipPush) => void, timer: BatchTimer, hosts: () => number = () => fewHosts) {
    this.#hosts = hosts;
    this.#publish = publish;
    this.#timer = timer;
  }

  add(push: GossipPush): void {
    this.#head = push;
    for (const entry of push.entries) {
      const id = `${entry.origin}\n${entry.key}`;
      // Keep the order of the latest updates, so that a host's guest adverts precede its host advert.
      this.#entries.delete(id);
      this.#entries.set(id, entry);
    }
    if (this.#cancelTimer !== undefined) return;
    if (this.#timer.nowMs() - this.#firedMs > resetAfterMs) this.#delayMs = gossipDelayMs;
    this.#dueMs = this.#timer.nowMs() + this.#delayMs;
    this.#cancelTimer = this.#timer.after(this.#delayMs, () => this.#fire());
  }

  flush(): void {
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
    const head = this.#head;
    if (head === undefined) return;
    const entries = [...this.#entries.values()];
    this.#head = undefined;
    this.#entries.clear();
    for (let at = 0; at < entries.length; at += entriesPerMessage) {
      this.#publish({ ...head, entries: entries.slice(at, at + entriesPerMessage) });
    }
  }

  /** Flushes together with other outgoing messages, unless the host is overloaded. */
  flushUnlessOverloaded(): void {
    if (this.#delayMs === gossipDelayMs) this.flush();
  }

  #fire(): void {
    this.#firedMs = this.#timer.nowMs();
    const latenessMs = this.#firedMs - this.#dueMs;
    const scale = Math.min(scaleMax, Math.max(1, this.#hosts() / fewHosts));
    // In a large fleet, one slightly late timer does not show that the overload has eased.
    const lastingMs = this.#delayMs * Math.min(2, scale - 1);
    const wantedMs = latenessMs > lateMs ? Math.max(lastingMs, latenessMs * latenessFactor * scale) : this.#delayMs / 2;
    this.#delayMs = Math.min(gossipDelayMaxMs * scale, Math.max(gossipDelayMs, wantedMs));
    this.flush();
  }
}
