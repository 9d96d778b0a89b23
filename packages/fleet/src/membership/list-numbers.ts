import type { HostId } from "@berth/claims";
import type { AgentNotice, NoticeChannel } from "@berth/p2p/agent-notice";
import type { MemberDocument } from "@berth/p2p/member-document";
import type { PeerNetwork } from "@berth/p2p/peer-network";

/** Many peers announce a newer member list at once, and one response is enough. */
const requestIntervalMs = 1_000;
/** Ticks between announcements of the list's number to a random peer, which make up for lost notices. */
const ticksPerAnnouncement = 8;

export interface ListNumbersDependencies {
  readonly network: PeerNetwork & NoticeChannel;
  readonly members: () => MemberDocument;
}

/** Hosts announce the number of their member list. A host that hears a lower number responds with its whole list. */
export class ListNumbers {
  readonly #deps: ListNumbersDependencies;
  #requestedMs = Number.NEGATIVE_INFINITY;
  #ticks = 0;

  constructor(deps: ListNumbersDependencies) {
    this.#deps = deps;
  }

  get own(): AgentNotice {
    return { kind: "members-number", number: this.#deps.members().number };
  }

  tick(): void {
    this.#ticks += 1;
    if (this.#ticks % ticksPerAnnouncement !== 0) return;
    const { network } = this.#deps;
    const up = network.members().filter(({ state, member }) => state === "up" && member.hostId !== network.self);
    const host = up[Math.floor(Math.random() * up.length)]?.member.hostId;
    if (host !== undefined) network.sendNotice(host, this.own);
  }

  receive(from: HostId, number: number): void {
    const { network, members } = this.#deps;
    const document = members();
    if (number < document.number) {
      network.sendNotice(from, { kind: "members", document });
    } else if (number > document.number && performance.now() - this.#requestedMs > requestIntervalMs) {
      this.#requestedMs = performance.now();
      // Announcing the lower number makes the peer send its whole list.
      network.sendNotice(from, this.own);
    }
  }
}
