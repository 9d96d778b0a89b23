/**
 * Timeouts derived from T_fence.
 *
 * A dead peer must be detected within T_fence/2. It becomes suspect after `suspectMs` without a frame, is then probed
 * directly and through others, and is down `confirmMs` later. Neither step waits for a tick, which leaves two ticks for
 * an overloaded host: 0.3125 + 0.125 + 2 x 0.025 < 0.5. Heartbeats only have to arrive before suspicion: 0.25 plus two
 * ticks is below 0.3125, and a late heartbeat costs just a probe. The LAN profiles also renew leases every T_fence/4,
 * so both share a packet.
 *
 * In a large fleet each link's heartbeats become less frequent (`heartbeatIntervalMs`). A host that suspects a peer has
 * three others probe it, so detection spreads from whichever host was due the next heartbeat.
 */

export interface PeerTiming {
  readonly tickMs: number;
  readonly beatMs: number;
  /** Minimum heartbeat interval per `beatPeersMax` peers. */
  readonly turnMs: number;
  readonly suspectMs: number;
  readonly confirmMs: number;
  /** How long an unresponsive peer stays connected while its kernel acknowledges data; see `silent-links.ts`. */
  readonly keptMs: number;
  /** A frame queued for longer is dropped: the protocol has retransmitted by then. */
  readonly frameMs: number;
  /** Timeout for the TCP handshake; see `quick-connect.ts`. */
  readonly connectMs: number;
  /** For this long after a link is lost, leases depend on its return, and a SYN is sent every `synMs`. */
  readonly urgentMs: number;
  readonly synMs: number;
  readonly standbyMs: number;
}

export function peerTiming(fenceMs: number): PeerTiming {
  return {
    tickMs: Math.min(500, Math.max(20, fenceMs / 40)),
    beatMs: fenceMs / 4,
    turnMs: Math.min(1_000, Math.max(50, fenceMs / 10)),
    suspectMs: fenceMs * 0.3125,
    confirmMs: fenceMs * 0.125,
    keptMs: fenceMs,
    frameMs: fenceMs / 2,
    connectMs: Math.min(1_500, Math.max(400, fenceMs / 8)),
    urgentMs: 2 * fenceMs,
    synMs: Math.max(100, fenceMs / 32),
    standbyMs: fenceMs,
  };
}

/** Maximum number of peers that are sent a heartbeat within one `turnMs`. */
export const beatPeersMax = 30;

/** The heartbeat interval of each link. */
export function heartbeatIntervalMs({ beatMs, turnMs }: PeerTiming, links: number, peersMax: number): number {
  return Math.max(beatMs, turnMs * Math.ceil(links / peersMax));
}

/** The suspicion timeout for a peer with this heartbeat interval. */
export function suspicionMs(timing: PeerTiming, intervalMs: number): number {
  return Math.max(timing.suspectMs, intervalMs + 2 * timing.tickMs);
}
