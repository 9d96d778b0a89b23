import { lookup } from "node:dns/promises";
import type { Resolve } from "./discovery/name-lookup.ts";
import { negotiationMs } from "./peer-limits.ts";
import { beatPeersMax } from "./peer-timing.ts";
import { protocolFeatures, protocolMajors } from "./transport/protocol-names.ts";

/** Guards against silent failures of libp2p's gossip. Only tests disable one, to show that it is needed. */
export interface PeerGuards {
  /** Closes the older connection when a peer reconnects. Otherwise both stay open, and gossip uses only one. */
  readonly endOlder: boolean;
  /** Disconnects and redials a connected peer that lacks a stream or subscription. */
  readonly cutSilent: boolean;
  /** Refuses to publish an oversized message, which would make the receiver close its gossip stream permanently. */
  readonly checkSize: boolean;
  /** Pulls lost batches from their origin. */
  readonly pullGaps: boolean;
  /** gossipsub's score weight for peers on one IP address. At -5, 11 or more hosts behind one NAT are all ignored. */
  readonly colocationWeight: number;
  /** Timeout for negotiating a stream's protocol. */
  readonly negotiationMs: number;
}

export interface PeerInternals {
  readonly guards: PeerGuards;
  readonly majors: readonly number[];
  readonly features: readonly string[];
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
