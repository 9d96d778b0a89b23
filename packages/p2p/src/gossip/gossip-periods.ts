/**
 * gossipsub's own periods, moved to the moments at which this host is awake anyway: its heartbeat, which keeps the mesh, and the decay of
 * its scores come once a second, each at a moment of its own, and would wake an idle host for nothing twice a second.
 */

import { WallTicks } from "@berth/runtime/clock/wall-ticks";
import type { GossipSub } from "@libp2p/gossipsub";

/** What of gossipsub is moved. It plans each heartbeat on multiples of its interval after `hearbeatStartMs` (its spelling). */
interface Periods {
  readonly status: { hearbeatStartMs?: number };
  readonly score: {
    readonly params: { readonly decayInterval: number };
    readonly _backgroundInterval?: NodeJS.Timeout;
    background(): void;
  };
}

/** Moves them, once gossipsub has started. The returned ticks are to be stopped with it. */
export function alignPeriods(gossip: GossipSub): WallTicks {
  const { status, score } = gossip as unknown as Periods;
  // Multiples of the interval by the time of day.
  status.hearbeatStartMs = 0;
  clearInterval(score._backgroundInterval);
  return new WallTicks(score.params.decayInterval, () => score.background());
}
