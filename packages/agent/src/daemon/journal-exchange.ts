import type { HostId } from "@berth/claims";
import type { AgentNotice, NoticeChannel, ReportedEvent } from "@berth/p2p/agent-notice";
import type { AgentEvent } from "../api/running-agent.ts";

/** Entries that are kept of each other host, and that a host gets that comes up. @default 100: an outage with a takeover of dozens of guests */
const keptMost = 100;
/** Entries of one notice. What comes faster is told in the next one. */
const toldMost = 100;
/** Characters of one text. */
const textMost = 300;
/** What a host says of itself without naming itself. */
const ownNews = /^(LIFE|LEASE)_/;

/** What it needs. */
export interface JournalExchangeParts {
  readonly channel: NoticeChannel;
  /** Wall clock, ms. */
  readonly wallMs: () => number;
}

/**
 * What happens on one host is told to all: an outage is one story, and who reads it needs not know which host did what. The last words of a host
 * that died are kept by the others. Told beside the protocol, once a second at most, and never repeated: a lost entry is in its own host's journal.
 */
export class JournalExchange {
  readonly #parts: JournalExchangeParts;
  readonly #heard = new Map<HostId, readonly ReportedEvent[]>();
  #own: readonly ReportedEvent[] = [];
  #waiting: ReportedEvent[] = [];

  constructor(parts: JournalExchangeParts) {
    this.#parts = parts;
  }

  /** Of other hosts, each with the oldest entry first. */
  get heard(): ReadonlyMap<HostId, readonly ReportedEvent[]> {
    return this.#heard;
  }

  /** Takes what is written into this host's journal, where it is about guests or hosts or is more than information. */
  add({ id, at, level, code, text, guest, host }: AgentEvent): void {
    if (level === "info" && guest === undefined && host === undefined && !ownNews.test(code)) return;
    const about = { ...(guest === undefined ? {} : { guest }), ...(host === undefined ? {} : { host }) };
    const told = { id, atMs: Date.parse(at), level, code: code.slice(0, 64), text: text.slice(0, textMost), ...about };
    this.#own = [...this.#own.slice(1 - keptMost), told];
    this.#waiting.push(told);
    // A storm of entries is told by its end.
    if (this.#waiting.length > 5 * toldMost) this.#waiting = this.#waiting.slice(-toldMost);
  }

  /** To be called about once a second. */
  tick(): void {
    if (this.#waiting.length === 0) return;
    this.#parts.channel.broadcastNotice(this.#notice(this.#waiting.splice(0, toldMost)));
  }

  /** A peer that has just come up, perhaps after a restart, knows nothing of what was. */
  peerUp(host: HostId): void {
    if (this.#own.length > 0) this.#parts.channel.sendNotice(host, this.#notice(this.#own));
  }

  take(from: HostId, notice: AgentNotice): void {
    if (notice.kind !== "journal") return;
    // Two machines need not agree on the time: what counts is how long ago it was.
    const behindMs = this.#parts.wallMs() - notice.wallClockMs;
    const before = this.#heard.get(from) ?? [];
    const known = new Set(before.map(({ id }) => id));
    const news = notice.events.filter(({ id }) => !known.has(id));
    const events = news.map((event) => ({ ...event, atMs: event.atMs + behindMs }));
    this.#heard.set(from, [...before, ...events].slice(-keptMost));
  }

  /** Who is no member any more is forgotten. */
  retain(members: ReadonlySet<HostId>): void {
    for (const host of this.#heard.keys()) if (!members.has(host)) this.#heard.delete(host);
  }

  #notice(events: readonly ReportedEvent[]): AgentNotice {
    return { kind: "journal", wallClockMs: this.#parts.wallMs(), events };
  }
}
