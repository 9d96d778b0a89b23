import { lookup } from "node:dns/promises";
import type { Resolve } from "./discovery/name-lookup.ts";
import { negotiationMs } from "./peer-limits.ts";
import { beatPeersMax } from "./peer-timing.ts";
import { protocolFeatures, protocolMajors } from "./transport/protocol-names.ts";

/**
 * The guards against the ways in which libp2p's gossip goes silent without saying so. All are on; tests switch one off to show
 * that the loss is real.
 */
export interface PeerGuards {
  /** An older connection is closed when its peer reconnects. Off: both stay, and gossip uses only one of them. */
  readonly endOlder: boolean;
  /** A connected peer that lacks a stream or subscription is disconnected and redialled. */
  readonly cutSilent: boolean;
  /** What is too big is never published: gossip's receiver would close the stream for good. */
  readonly checkSize: boolean;
  /** Lost batches are pulled from their origin. */
  readonly pullGaps: boolean;
  /** gossipsub's weight for many peers on one address: -5 makes every host behind one NAT unheard of from the 11th on. */
  readonly colocationWeight: number;
  /** Time for choosing a stream's protocol. Milliseconds. */
  readonly negotiationMs: number;
}

export interface PeerInternals {
  readonly guards: PeerGuards;
  readonly majors: readonly number[];
  readonly features: readonly string[];
  /** Peers that get every heartbeat; with more, each has its turn. */
  readonly beatPeersMax: number;
  readonly resolve: Resolve;
}

export const productionInternals: PeerInternals = {
  guards: {
    endOlder: true,
    cutSilent: true,
    checkSize: true,
    pullGaps: true,
    colocationWeight: 0,
    negotiationMs,
  },
  majors: protocolMajors,
  features: protocolFeatures,
  beatPeersMax,
  resolve: (name) => lookup(name, { all: true }),
};
