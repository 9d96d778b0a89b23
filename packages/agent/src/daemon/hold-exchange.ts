import type { HostId, HostStanding } from "@berth/claims";
import type { AgentNotice, HoldReport, NoticeChannel } from "@berth/p2p/agent-notice";

/** What it needs. */
export interface HoldExchangeParts {
  readonly channel: NoticeChannel & { readonly self: HostId };
  readonly standing: () => HostStanding;
}

/** Hosts tell each other which holds they have: `berth hold` returns on their word. The orders themselves spread through the voters. */
export class HoldExchange {
  readonly #parts: HoldExchangeParts;
  readonly #heard = new Map<HostId, HoldReport>();
  #told: string | undefined;

  constructor(parts: HoldExchangeParts) {
    this.#parts = parts;
  }

  /** By host, this one included. One that has never known a hold says nothing. */
  get words(): ReadonlyMap<HostId, HoldReport> {
    const own = this.#own();
    const words = new Map(this.#heard);
    return own === undefined ? words : words.set(this.#parts.channel.self, own);
  }

  /** To be called about once a second. */
  tick(): void {
    const own = this.#own();
    if (own === undefined || JSON.stringify(own) === this.#told) return;
    this.#told = JSON.stringify(own);
    this.#parts.channel.broadcastNotice({ kind: "holds", ...own });
  }

  peerUp(host: HostId): void {
    this.#heard.delete(host);
    this.#told = undefined;
  }

  take(from: HostId, notice: AgentNotice): void {
    if (notice.kind === "holds") this.#heard.set(from, notice);
  }

  retain(members: ReadonlySet<HostId>): void {
    for (const host of this.#heard.keys()) if (!members.has(host)) this.#heard.delete(host);
  }

  #own(): HoldReport | undefined {
    const { holds } = this.#parts.standing();
    return holds && { ...holds, orders: holds.orders.map(({ subject, serial }) => ({ subject, serial })) };
  }
}
