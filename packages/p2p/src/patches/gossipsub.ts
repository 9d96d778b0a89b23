/** Access to members of gossipsub's class that its public `GossipSub` interface omits. */
import type { GossipSub } from "@libp2p/gossipsub";
import type { Connection, PeerId } from "@libp2p/interface";

/** Target, minimum and maximum number of mesh peers, and how many of them must be outbound connections. */
export interface MeshDegree {
  readonly D: number;
  readonly Dlo: number;
  readonly Dhi: number;
  readonly Dout: number;
}

interface Internals {
  readonly opts: MeshDegree;
  /** `hearbeat` is misspelled in gossipsub. */
  readonly status: { hearbeatStartMs: number };
  readonly score: {
    readonly params: { readonly decayInterval: number };
    readonly _backgroundInterval: NodeJS.Timeout;
    background(): void;
  };
  readonly outboundInflightQueue: { push(next: { readonly peerId: PeerId; readonly connection: Connection }): void };
  getMeshPeers(topic: string): readonly string[];
}

const internals = (gossip: GossipSub) => gossip as unknown as Internals;

export function setMeshDegree(gossip: GossipSub, degree: MeshDegree): void {
  Object.assign(internals(gossip).opts, degree);
}

export function meshPeers(gossip: GossipSub, topic: string): readonly string[] {
  return internals(gossip).getMeshPeers(topic);
}

/** gossipsub opens its outbound stream only once per connection, and that attempt can time out on a busy peer. */
export function reopenStream(gossip: GossipSub, peerId: PeerId, connection: Connection): void {
  internals(gossip).outboundInflightQueue.push({ peerId, connection });
}

/** Schedules the heartbeats of a started gossipsub on multiples of their interval by the wall clock. */
export function alignHeartbeat(gossip: GossipSub): void {
  internals(gossip).status.hearbeatStartMs = 0;
}

/** Stops the score decay timer of a started gossipsub. The caller must call `decay` every `intervalMs` instead. */
export function takeOverScoreDecay(gossip: GossipSub): { readonly intervalMs: number; readonly decay: () => void } {
  const { score } = internals(gossip);
  clearInterval(score._backgroundInterval);
  return { intervalMs: score.params.decayInterval, decay: () => score.background() };
}
