/**
 * Gossip that waits a moment before it is published.
 *
 * One guest that is claimed and started is news five times within some milliseconds, and each publication is signed, sent
 * to every host, verified and passed on: work of about a millisecond on every host, just while votes about the same guest
 * are on their way. So pushes wait, the newest word of each key replaces the older one, and votes go first. Gossip may come
 * late or not at all, so nothing rests on when it leaves.
 *
 * On a host that is short of time they wait longer: the timer itself tells, by coming late. What flips from one state to
 * another and back meanwhile is told once, so that a fleet in trouble does not drown in the news of it.
 */
import { entriesPerMessage, type GossipEntry, type GossipPush } from "../messages.ts";

/** Time as it passes where the loop runs. */
export interface HoldTimer {
  /** Milliseconds that pass, from any beginning. */
  nowMs(): number;
  /** Calls `work` once, `ms` from now. @returns what takes it back */
  after(ms: number, work: () => void): () => void;
}

/** How long news waits on a calm host. @default 20 ms: longer than a claim takes, and a hundredth of the pause between two digests */
export const gossipHoldMs = 20;
/** How long at most. @default 2 s: the pause between two digests, and two of them before a silent host is no longer believed */
export const gossipHoldMaxMs = 2_000;
/** A timer that is later than this tells of a loop that is held up; less is a busy moment of the machine. Milliseconds. */
const lateMs = 25;
/** How many times the timer's lateness news waits, so that publishing takes a tenth of the loop's time at most. */
const patience = 10;
/** Every publication is work for every host: beyond so many, patience and the longest wait grow with the fleet, by this factor at most. */
const fewHosts = 10;
const crowdMax = 8;
/** After so long without news the wait is that of a calm host again. */
const forgottenMs = 30_000;

/** What waits to be published. */
export class GossipBatcher {
  readonly #publish: (push: GossipPush) => void;
  readonly #timer: HoldTimer;
  readonly #hosts: () => number;
  readonly #entries = new Map<string, GossipEntry>();
  #head: GossipPush | undefined;
  #takeBack: (() => void) | undefined;
  #holdMs = gossipHoldMs;
  #dueMs = 0;
  #firedMs = 0;

  constructor(publish: (push: GossipPush) => void, timer: HoldTimer, hosts: () => number = () => fewHosts) {
    this.#hosts = hosts;
    this.#publish = publish;
    this.#timer = timer;
  }

  /** Takes a push; it leaves with the next publication. */
  take(push: GossipPush): void {
    this.#head = push;
    for (const entry of push.entries) {
      const id = `${entry.origin}\n${entry.key}`;
      // Last said, last sent: a host speaks of its guests before it speaks of itself.
      this.#entries.delete(id);
      this.#entries.set(id, entry);
    }
    if (this.#takeBack !== undefined) return;
    if (this.#timer.nowMs() - this.#firedMs > forgottenMs) this.#holdMs = gossipHoldMs;
    this.#dueMs = this.#timer.nowMs() + this.#holdMs;
    this.#takeBack = this.#timer.after(this.#holdMs, () => this.#fire());
  }

  /** Publishes what waits, now: in as many messages as it needs, under the newest configuration. */
  flush(): void {
    this.#takeBack?.();
    this.#takeBack = undefined;
    const head = this.#head;
    if (head === undefined) return;
    const entries = [...this.#entries.values()];
    this.#head = undefined;
    this.#entries.clear();
    for (let at = 0; at < entries.length; at += entriesPerMessage) {
      this.#publish({ ...head, entries: entries.slice(at, at + entriesPerMessage) });
    }
  }

  /** The host is awake and says other things: what waits leaves with them, unless it is short of time. */
  flushIfCalm(): void {
    if (this.#holdMs === gossipHoldMs) this.flush();
  }

  #fire(): void {
    this.#firedMs = this.#timer.nowMs();
    const byMs = this.#firedMs - this.#dueMs;
    const crowd = Math.min(crowdMax, Math.max(1, this.#hosts() / fewHosts));
    // In a crowd one timer that is only a little late says nothing of how short time is.
    const lastingMs = this.#holdMs * Math.min(2, crowd - 1);
    const wantedMs = byMs > lateMs ? Math.max(lastingMs, byMs * patience * crowd) : this.#holdMs / 2;
    this.#holdMs = Math.min(gossipHoldMaxMs * crowd, Math.max(gossipHoldMs, wantedMs));
    this.flush();
  }
}
