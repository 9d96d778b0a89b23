import type { HostId } from "@berth/claims";
import type { AgentNotice, HostHealth, NoticeChannel, StorePosition } from "@berth/p2p/agent-notice";

/** Lines about the host, guests, characters of a line, changes that wait and their characters. Together they fit into one notice. */
const most = { host: 64, guests: 300, text: 1_000, pending: 200, change: 200 };

/** Where the store stands is told at most this often, ms: it moves with every claim. */
const markMs = 10_000;

/** What it needs. */
export interface TroubleExchangeParts {
  readonly channel: NoticeChannel;
  readonly own: () => HostHealth;
  readonly disk: () => StorePosition;
  readonly nowMs: () => number;
}

/** What hosts have to complain of: told to all peers when it changes, so that a person sees it whichever host is asked. */
export class TroubleExchange {
  readonly #parts: TroubleExchangeParts;
  readonly #heard = new Map<HostId, HostHealth>();
  #toldText = "";
  #toldCommit = 0;
  #toldMs = 0;

  constructor(parts: TroubleExchangeParts) {
    this.#parts = parts;
  }

  /** By host, this one left out. */
  get heard(): ReadonlyMap<HostId, HostHealth> {
    return this.#heard;
  }

  /** To be called about once a second. */
  tick(): void {
    const notice = this.#notice();
    const { commit } = notice.disk;
    const text = JSON.stringify({ ...notice, disk: undefined });
    const isDue = commit !== this.#toldCommit && this.#parts.nowMs() - this.#toldMs >= markMs;
    if (text === this.#toldText && !isDue) return;
    this.#toldText = text;
    this.#toldCommit = commit;
    this.#toldMs = this.#parts.nowMs();
    this.#parts.channel.broadcastNotice(notice);
  }

  /** A peer that has just come up, perhaps after a restart, knows nothing of us. */
  peerUp(host: HostId): void {
    this.#heard.delete(host);
    this.#parts.channel.sendNotice(host, this.#notice());
  }

  take(from: HostId, notice: AgentNotice): void {
    if (notice.kind === "troubles") this.#heard.set(from, notice);
  }

  /** Who is no member any more is forgotten. */
  retain(members: ReadonlySet<HostId>): void {
    for (const host of this.#heard.keys()) if (!members.has(host)) this.#heard.delete(host);
  }

  #notice(): Extract<AgentNotice, { readonly kind: "troubles" }> {
    const { host, guests, pending = [], signs = false, ...outlook } = this.#parts.own();
    return {
      ...outlook,
      kind: "troubles",
      disk: this.#parts.disk(),
      host: host.slice(0, most.host).map((text) => text.slice(0, most.text)),
      guests: guests.slice(0, most.guests).map(({ guest, why }) => ({ guest, why: why.slice(0, most.text) })),
      pending: pending.slice(0, most.pending).map(({ name, what, why, tag }) => {
        return { name, what: what.slice(0, most.change), why: why.slice(0, most.change), tag };
      }),
      signs,
    };
  }
}
