import type { AgentSnapshot } from "../agent-snapshot.ts";
import type { PeerNetworkItem } from "../items/status-items.ts";

export function peerNetworkItem({ peers, clockSkew = [], portFaults = [] }: AgentSnapshot): PeerNetworkItem {
  const named = peers.map((status) => ({ ...status, peer: status.member.hostId }));
  return {
    paths: named.flatMap(({ peer, paths = [] }) => paths.map((path) => ({ peer, ...path }))),
    black_holes: named.flatMap(({ peer, blackHoles = [] }) => blackHoles.map((hole) => ({ peer, ...hole }))),
    flapping: named.flatMap(({ peer, flapping = [] }) =>
      flapping.map(({ address, count, withinMs }) => ({ peer, address, count, within_seconds: withinMs / 1_000 })),
    ),
    clock_skew: named.flatMap(({ peer, state }) => {
      const offsetMs = clockSkew.find(({ host }) => host === peer)?.offsetMs;
      return offsetMs === undefined || state !== "up" ? [] : [{ peer, offset_seconds: Math.round(offsetMs / 1_000) }];
    }),
    ...(portFaults.length > 0 && {
      ports: portFaults.map(({ isFirewall, ...fault }) => ({ ...fault, firewall: isFirewall })),
    }),
  };
}
