/**
 * Controls how many peers relay gossip.
 *
 * A fleet is fully connected and the origin sends each batch to all, so relaying would only produce duplicates: the
 * mesh is empty while every link is up. When a peer is unreachable from this host but reachable from another, this host
 * grafts three peers, which relay to it if they have capacity. It prunes them once the link is back.
 */
import type { GossipSub } from "@libp2p/gossipsub";
import { type MeshDegree, meshPeers, setMeshDegree } from "../patches/gossipsub.ts";

/** Grafts no peer and accepts up to six: two hosts that cannot reach each other graft three each. */
export const narrowMesh: MeshDegree = { D: 0, Dlo: 0, Dhi: 6, Dout: 0 };
/** Grafts three peers, because two of them may be partitioned from the origin too. */
const wideMesh: MeshDegree = { D: 3, Dlo: 2, Dhi: 6, Dout: 0 };
/** Allows no mesh peers, so that gossipsub prunes them at its next heartbeat. */
const leavingMesh: MeshDegree = { D: 0, Dlo: 0, Dhi: 0, Dout: 0 };

export class MeshWidth {
  readonly #gossip: GossipSub;
  readonly #topics: readonly string[];
  #state: "narrow" | "wide" | "leaving" = "narrow";

  constructor(gossip: GossipSub, topics: readonly string[]) {
    this.#gossip = gossip;
    this.#topics = topics;
  }

  /** Called periodically. `isLinkBroken`: a peer is unreachable from here but reachable from another host. */
  update(isLinkBroken: boolean): void {
    if (isLinkBroken) this.#enter("wide", wideMesh);
    else if (this.#state === "wide") this.#enter("leaving", leavingMesh);
    else if (this.#state === "leaving" && this.#isEmpty()) this.#enter("narrow", narrowMesh);
  }

  #isEmpty(): boolean {
    return this.#topics.every((topic) => meshPeers(this.#gossip, topic).length === 0);
  }

  #enter(state: "narrow" | "wide" | "leaving", degree: MeshDegree): void {
    if (this.#state === state) return;
    this.#state = state;
    setMeshDegree(this.#gossip, degree);
  }
}
