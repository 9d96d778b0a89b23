import { lookup } from "node:dns/promises";
import type { Resolve } from "./discovery/name-lookup.ts";
import type { PeerGuards } from "./peer-guards.ts";
import { negotiationMs } from "./peer-limits.ts";
import { beatPeersMax } from "./peer-timing.ts";
import { protocolFeatures, protocolMajors } from "./transport/protocol-names.ts";

/** What only tests change: guards, and the release that a host pretends to be. */
export interface PeerInternals {
  readonly guards: PeerGuards;
  readonly majors: readonly number[];
  readonly features: readonly string[];
  /** Peers that get every heartbeat; with more, each has its turn. */
  readonly beatPeersMax: number;
  readonly resolve: Resolve;
}

/** As it runs. */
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
