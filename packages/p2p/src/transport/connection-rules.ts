import type { ConnectionGater, MultiaddrConnection, PeerId } from "@libp2p/interface";
import type { ClonePredicate } from "../failure-detection/clone-detector.ts";
import type { MemberList } from "../identity/member-list.ts";
import type { PeerTally } from "../peer-tally.ts";
import { HandshakeSlots } from "./handshake-slots.ts";

/**
 * Who may connect. Noise has proved by then that the other side holds the private key of its peer id; the list says whether
 * that peer id is a member; of two machines with one key, the first is let in. Nothing is dialled that is not on the list either.
 */
export function connectionRules(members: () => MemberList, tally: PeerTally, isClone: ClonePredicate): ConnectionGater {
  const isStranger = (peerId: PeerId) => members().peer(peerId.toString()) === undefined;
  const refuse = (peerId: PeerId) => {
    if (!isStranger(peerId)) return false;
    tally.warn("unknown-peer", `${peerId} is not on the member list`);
    return true;
  };
  const refuseCloneToo = (peerId: PeerId, { remoteAddr }: MultiaddrConnection) =>
    refuse(peerId) || isClone(peerId, remoteAddr);
  const places = new HandshakeSlots(members);
  return {
    denyInboundConnection: (connection) => !places.enter(connection),
    denyInboundUpgradedConnection: (_peerId, connection) => {
      places.leave(connection);
      return false;
    },
    denyDialPeer: isStranger,
    denyDialMultiaddr: () => false,
    denyInboundEncryptedConnection: refuseCloneToo,
    denyOutboundEncryptedConnection: refuseCloneToo,
    // Addresses come from the member list only; what peers say of themselves and others is not kept.
    filterMultiaddrForPeer: () => false,
  };
}
