import type { HostId } from "@berth/claims";
import { addressError, checkAddresses } from "@berth/p2p/discovery/addresses";
import type { FleetMember, MemberDocument } from "@berth/p2p/member-document";
import type { Member } from "@berth/p2p/peer-network";

export type SelfReport = Pick<FleetMember, "disk" | "addresses">;

/** @throws AgentError CONFIG_INVALID if any override is invalid, even a non-member's, so that it shows at startup */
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
 * Returns the correction that this host's member entry needs, or undefined if the entry is correct or missing.
 * @param actual without `addresses`, the listed addresses are kept if they can be dialed
 */
export function selfReport(
  { members }: MemberDocument,
  peerId: string,
  actual: { readonly disk: string; readonly addresses: readonly string[] | undefined },
): SelfReport | undefined {
  const own = members.find((member) => member.peerId === peerId);
  if (own === undefined) return undefined;
  const { disk, addresses = own.addresses.filter((address) => addressError(address) === undefined) } = actual;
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
  const joined = now.filter((host) => !old.includes(host));
  const gone = old.filter((host) => !now.includes(host));
  const parts = [
    ...(joined.length > 0 ? [`${joined.join(", ")} joined`] : []),
    ...(gone.length > 0 ? [`${gone.join(", ")} left`] : []),
    ...(before.fleetKey === after.fleetKey ? [] : ["the fleet key was rotated"]),
  ];
  return parts.length === 0 ? `${now.length} members` : parts.join("; ");
}
