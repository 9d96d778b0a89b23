import type { HostId, Now } from "@berth/claims";
import type { AgentNotice, HostFactsNotice, NoticeChannel } from "@berth/p2p/agent-notice";

/** This often when nothing changes, in a small fleet: they are hosts x hosts messages, and each names all hosts. */
const periodMs = 10_000;
/** A word that is older says nothing of now: two of them were missed. */
const believedPeriods = 3;

/** What hosts say of themselves beside the protocol: told to all peers, and remembered of them. */
export class FactsExchange {
  readonly #channel: NoticeChannel;
  readonly #facts: () => HostFactsNotice;
  readonly #heard = new Map<HostId, { readonly what: HostFactsNotice; readonly bootMs: number }>();
  #toldMs = Number.NEGATIVE_INFINITY;
  #toldText = "";
  #toldDigest = "";
  #periodMs = periodMs;

  constructor(components: { readonly channel: NoticeChannel; readonly facts: () => HostFactsNotice }) {
    this.#channel = components.channel;
    this.#facts = components.facts;
  }

  /** By host, with the boot time at which each arrived. */
  get heard(): ReadonlyMap<HostId, { readonly what: HostFactsNotice; readonly bootMs: number }> {
    return this.#heard;
  }

  /** Whether each of these hosts has lately said that it has this very policy in force. */
  allHave(policyDigest: string, hosts: readonly HostId[], now: Now): boolean {
    return hosts.every((host) => {
      const said = this.#heard.get(host);
      return said?.what.policyDigest === policyDigest && now.bootMs - said.bootMs < believedPeriods * this.#periodMs;
    });
  }

  /**
   * To be called about once a second: tells when something changed, or when it is time.
   *
   * @param slower how many times more seldom than a small fleet this one tells. Another policy is told at once in any
   */
  tick(now: Now, slower = 1): void {
    this.#periodMs = periodMs * slower;
    const facts = this.#facts();
    const sinceMs = now.bootMs - this.#toldMs;
    if (facts.policyDigest === this.#toldDigest && sinceMs < 1_000 * (slower - 1)) return;
    // Ages and clocks change all the time, and wait for the period.
    const text = JSON.stringify({ ...facts, wallClockMs: 0, hears: facts.hears.map(({ up }) => up) });
    if (text === this.#toldText && sinceMs < this.#periodMs) return;
    this.#toldText = text;
    this.#toldDigest = facts.policyDigest;
    this.#toldMs = now.bootMs;
    this.#channel.broadcastNotice({ kind: "facts", facts });
  }

  /** A peer that has just come up knows nothing of us. */
  peerUp(host: HostId): void {
    this.#channel.sendNotice(host, { kind: "facts", facts: this.#facts() });
  }

  take(from: HostId, notice: AgentNotice, now: Now): void {
    if (notice.kind === "facts") this.#heard.set(from, { what: notice.facts, bootMs: now.bootMs });
  }

  /** Who is no member any more is forgotten. */
  retain(members: ReadonlySet<HostId>): void {
    for (const host of this.#heard.keys()) if (!members.has(host)) this.#heard.delete(host);
  }
}
