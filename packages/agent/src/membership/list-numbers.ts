import type { HostId } from "@berth/claims";
import type { AgentNotice, NoticeChannel } from "@berth/p2p/agent-notice";
import type { MemberDocument } from "@berth/p2p/member-document";
import type { PeerNetwork } from "@berth/p2p/peer-network";

/** Between two questions for a newer list: many peers have it at once, one answer is enough. Milliseconds. */
const askMs = 1_000;
/** Looks between two words about the list's number to one random peer: a notice may get lost, and no host would say it again. */
const looksPerWord = 8;

export interface ListNumbersDependencies {
  readonly network: PeerNetwork & NoticeChannel;
  readonly members: () => MemberDocument;
}

/**
 * How hosts find out that one is behind: they tell each other the number of their member list, and a host that is told a lower one
 * than its own answers with the whole list.
 */
export class ListNumbers {
  readonly #deps: ListNumbersDependencies;
  #askedMs = Number.NEGATIVE_INFINITY;
  #looks = 0;

  constructor(deps: ListNumbersDependencies) {
    this.#deps = deps;
  }

  /** The word about the list in force. */
  get own(): AgentNotice {
    return { kind: "members-number", number: this.#deps.members().number };
  }

  /** Now and then tells one peer. */
  look(): void {
    this.#looks += 1;
    if (this.#looks % looksPerWord !== 0) return;
    const { network } = this.#deps;
    const up = network.members().filter(({ state, member }) => state === "up" && member.hostId !== network.self);
    const host = up[Math.floor(Math.random() * up.length)]?.member.hostId;
    if (host !== undefined) network.sendNotice(host, this.own);
  }

  /** Another host has the list of this number. */
  heard(from: HostId, number: number): void {
    const { network, members } = this.#deps;
    const document = members();
    if (number < document.number) {
      network.sendNotice(from, { kind: "members", document });
    } else if (number > document.number && performance.now() - this.#askedMs > askMs) {
      this.#askedMs = performance.now();
      // A host that is told a lower number than its own sends the whole list.
      network.sendNotice(from, this.own);
    }
  }
}
