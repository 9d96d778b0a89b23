import type { PeerNetwork } from "../../src/peer-network.ts";

/** Returns the number of peers that are up. */
export function upOf(network: PeerNetwork): number {
  return network.members().filter(({ state }) => state === "up").length;
}
