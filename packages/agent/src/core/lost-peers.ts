/** A migration loads both hosts, so either agent may stall for a moment. That must not end the migration. */
import type { MemberStatus, PeerNetwork } from "@berth/p2p/peer-network";

/** A peer that has been silent for this long counts as lost. */
const silenceMs = 4_000;

export function isPeerLost(peer: Pick<MemberStatus, "state" | "heardAgeMs"> | undefined): boolean {
  return peer?.state !== "up" && (peer?.heardAgeMs ?? silenceMs) >= silenceMs;
}

/** Reports a peer as down unless it was only silent for a moment, and has kept its connection. */
export function lastingPeerDowns(
  network: Pick<PeerNetwork, "onPeerDown" | "onPeerUp">,
): Pick<PeerNetwork, "onPeerDown"> {
  return {
    onPeerDown(listener) {
      const timers = new Map<string, NodeJS.Timeout>();
      const offDown = network.onPeerDown((down) => {
        if (down.reason !== "silent") listener(down);
        else timers.set(down.host, setTimeout(listener, Math.max(0, silenceMs - down.heardAgeMs), down));
      });
      const offUp = network.onPeerUp(({ host, isSameLink }) => {
        if (isSameLink) clearTimeout(timers.get(host));
      });
      return () => {
        offDown();
        offUp();
        for (const timer of timers.values()) clearTimeout(timer);
      };
    },
  };
}
