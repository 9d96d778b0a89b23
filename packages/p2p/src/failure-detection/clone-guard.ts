import type { Connection } from "@libp2p/interface";
import { type Multiaddr, multiaddr } from "@multiformats/multiaddr";
import { hostOf } from "../discovery/addresses.ts";
import { dialMs } from "../peer-limits.ts";
import type { Member } from "../peer-network.ts";
import type { PeerTally } from "../peer-tally.ts";
import type { Hello } from "../schemas/frame-schema.ts";
import type { PeerNode } from "../transport/libp2p-node.ts";
import type { PeerLink } from "../transport/peer-link.ts";
import type { PeerLinks } from "../transport/peer-links.ts";
import type { AwakeClock } from "./awake-clock.ts";
import { CloneDetector, type Clones } from "./clone-detector.ts";
import type { PeerRecord } from "./peer-record.ts";
import { abortConnections } from "./silent-links.ts";

/** A run seen within this time counts as alive when another sends its hello. Longer than the heartbeat interval. */
const aliveMs = 5_000;

export interface CloneGuardDependencies {
  readonly node: PeerNode;
  readonly links: PeerLinks;
  readonly tally: PeerTally;
  readonly clock: AwakeClock;
  readonly connections: (member: Member) => readonly Connection[];
}

/** When two machines have the same key, keeps the link to the first and refuses the second. */
export class CloneGuard {
  readonly #deps: CloneGuardDependencies;
  readonly #detector = new CloneDetector();

  constructor(deps: CloneGuardDependencies) {
    this.#deps = deps;
  }

  /** Call with each hello, before the peer record counts the hello as activity. */
  onHello({ member, connection }: PeerLink, { life }: Hello, record: PeerRecord): void {
    const { clock, tally, connections } = this.#deps;
    const now = clock.nowMs;
    const isPreviousReachable = record.state === "up" && record.silentMs(now) < aliveMs;
    const verdict = this.#detector.onHello(
      member.hostId,
      { life, at: hostOf(connection.remoteAddr) },
      isPreviousReachable,
      now,
    );
    if (verdict.kind === "moved") void this.#dialPrevious(member, verdict.former.at);
    if (verdict.kind !== "clones") return;
    const { kept, refused } = verdict.clones;
    tally.warn(
      "cloned",
      `two machines have the key of ${member.hostId}: at ${kept.at} and at ${refused.at}`,
      member.hostId,
    );
    if (kept.at === refused.at) return;
    const cloneConnections = connections(member).filter(({ remoteAddr }) => hostOf(remoteAddr) === refused.at);
    abortConnections(cloneConnections, "another machine with the same key connected first");
  }

  refuses({ hostId }: Member, address: Multiaddr, isReachable: boolean): boolean {
    return this.#detector.refuses(hostId, hostOf(address), isReachable, this.#deps.clock.nowMs);
  }

  clonesOf({ hostId }: Member): Clones | undefined {
    return this.#detector.clonesOf(hostId, this.#deps.clock.nowMs);
  }

  /** If a clone has taken over the link, the original would otherwise never be dialed again. */
  async #dialPrevious(member: Member, at: string): Promise<void> {
    const { node, links } = this.#deps;
    const addresses = member.addresses.map((address) => multiaddr(`${address}/p2p/${member.peerId}`));
    const former = addresses.filter((address) => hostOf(address) === at);
    if (former.length === 0) return;
    const signal = AbortSignal.timeout(dialMs);
    try {
      await links.open(await node.dial(former, { signal, force: true }), member, signal);
    } catch {
      // Nothing responds at the previous address, so the host really has moved.
    }
  }
}
