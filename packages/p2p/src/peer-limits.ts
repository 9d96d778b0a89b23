/** Limits that protect against faulty, hostile or too many peers. */
import { pathsMax } from "./schemas/path-schema.ts";
import { frameBytesMax } from "./schemas/wire-codec.ts";

/**
 * Includes opening the link. A healthy host responds in milliseconds. The timeout doubles after each dial that exceeds
 * it, so that two overloaded hosts eventually connect instead of repeating the handshake.
 */
export const dialMs = 2_000;
/** Maximum dial timeout. A dial can still succeed if the peer was suspended for up to this long. */
export const dialMaxMs = 16_000;
/** From accepting a socket to an encrypted, multiplexed connection. Allows for a peer that is busy for seconds. */
export const upgradeMs = 8_000;
/** Time for a peer to negotiate a stream that it opened and to send its hello. Waiting costs nothing. */
export const helloTimeoutMs = 8_000;
/** libp2p allows 10 s and opens gossip streams sequentially, so one frozen peer would delay all others. */
export const negotiationMs = 2_000;
export const pingMs = 30_000;
/** Concurrent handshakes, each lasting at most `upgradeMs`. `handshake-slots.ts` decides which one is evicted. */
export const pendingConnectionsMax = 32;
/** Additional handshake slots reserved for each member address: one for a connection and one for its replacement. */
export const reservedSlots = 2;
/** Limit on streams per connection and direction: messages, heartbeats, gossip, identify, pulls and ping. */
export const streamsMax = 32;
export const readBufferBytes = 4 * frameBytesMax;
/** Limit on bytes queued for one peer, votes and gossip together. Beyond it the oldest frames are dropped. */
export const queueBytesMax = 1024 * 1024;
export const queueFramesMax = 1_024;
/** Limit on bytes that gossipsub buffers for one peer. libp2p's default is unlimited. */
export const gossipBufferBytes = 1024 * 1024;
/** Size limit of a gossip RPC, which may carry several batches and their signatures. */
export const gossipRpcBytes = 4 * frameBytesMax;
/** Number of batches retained for pulls: about two minutes' worth on a busy host. */
export const historyBatches = 256;
export const historyBytes = 4 * 1024 * 1024;
/** A longer wait is pointless, because the digest exchange repairs the same gap two seconds later. */
export const pullMs = 2_000;

/** Connection limits allow for at least this many members, so that a running fleet can grow. */
const membersMin = 32;

/** Each member needs one connection per path, and one replacement or probe. */
export function connectionsMax(members: number): number {
  return (pathsMax + 1) * Math.max(members, membersMin) + pendingConnectionsMax;
}

/** The limit is per address. libp2p's default of 5 is too low for a fleet behind one NAT or on loopback. */
export function connectionsPerSecond(members: number): number {
  return 2 * Math.max(members, membersMin) + pendingConnectionsMax;
}

/** Interval between libp2p's own pings on one connection. It is long because each ping opens a stream. */
export function pingIntervalMs(members: number): number {
  return Math.max(60_000, 10_000 * members);
}

/** Timeouts grow with the fleet: a booting host connects to all peers at once, and each timeout adds to its load. */
export function timeoutScale(members: number): number {
  return Math.min(16, Math.max(1, (members - 4) / 4));
}
