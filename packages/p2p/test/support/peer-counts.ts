import type { PeerNetwork } from "../../src/peer-network.ts";

export function upOf(network: PeerNetwork): number {
  return network.members().filter(({ state }) => state === "up").length;
}
