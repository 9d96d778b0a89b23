/** What the member list says: to the peer network, to the host that finds itself on it, and in words for the log. */
import type { HostId } from "@berth/claims";
import { checkAddresses, faultOfAddress } from "@berth/p2p/discovery/addresses";
import type { FleetMember, MemberDocument } from "@berth/p2p/member-document";
import type { Member } from "@berth/p2p/peer-network";

/** What a member says of itself. */
export type SelfReport = Pick<FleetMember, "disk" | "addresses">;

/**
 * Members as the peer network wants them, with addresses that this host knows better.
 *
 * @param peerAddresses `peer_addresses` of this host's own configuration
 * @throws AgentError CONFIG_INVALID when one of those is none, whichever hosts are members now: so the first call tells, at the start
 */
export function peersOf(
  members: readonly FleetMember[],
  peerAddresses: Readonly<Record<HostId, readonly string[]>> = {},
): readonly Member[] {
  for (const [host, addresses] of Object.entries(peerAddresses)) checkAddresses(addresses, `peer_addresses of ${host}`);
  return members.map(({ hostId, peerId, addresses, role }) => ({
    hostId,
    peerId,
    addresses: peerAddresses[hostId] ?? addresses,
    role,
  }));
}

/**
 * What the list should say of the host with this peer id and does not; undefined when it says so, or does not have that host.
 * @param truth without `addresses`: those of the list are right, as far as they can be dialled
 */
export function selfReport(
  { members }: MemberDocument,
  peerId: string,
  truth: { readonly disk: string; readonly addresses: readonly string[] | undefined },
): SelfReport | undefined {
  const own = members.find((member) => member.peerId === peerId);
  if (own === undefined) return undefined;
  const { disk, addresses = own.addresses.filter((address) => faultOfAddress(address) === undefined) } = truth;
  return own.disk === disk && own.addresses.join() === addresses.join() ? undefined : { disk, addresses };
}

export function changeOfSelf(host: HostId, { members }: MemberDocument, { disk, addresses }: SelfReport): string {
  return members.find(({ hostId }) => hostId === host)?.disk === disk
    ? `${host} is now at ${addresses.join(", ")}`
    : `${host} has a new disk: its voter state is lost, and it votes under a new id`;
}

export function changesOf(before: MemberDocument, after: MemberDocument): string {
  const names = ({ members }: MemberDocument) => members.map(({ hostId }) => hostId);
  const [old, now] = [names(before), names(after)];
  const come = now.filter((host) => !old.includes(host));
  const gone = old.filter((host) => !now.includes(host));
  const parts = [
    ...(come.length > 0 ? [`${come.join(", ")} joined`] : []),
    ...(gone.length > 0 ? [`${gone.join(", ")} left`] : []),
    ...(before.fleetKey === after.fleetKey ? [] : ["the fleet key was rotated"]),
  ];
  return parts.length === 0 ? `${now.length} members` : parts.join("; ");
}
