import { isIP } from "node:net";
import { type HostId, versionHost } from "@berth/claims";
import type { Member } from "@berth/p2p/peer-network";
import type { StateRecord } from "@berth/p2p/state-record";

/**
 * Returns the IP addresses of a guest's former owners. The member list has only their peer network addresses; the state
 * record adds those of the storage network.
 * @param own this host's addresses, which are excluded: a shared one, such as that of libvirt's default bridge,
 * identifies neither host
 */
export function formerAddresses(
  formerOwners: readonly HostId[],
  members: readonly Pick<Member, "hostId" | "addresses">[],
  record: Pick<StateRecord, "host" | "addresses"> | undefined,
  own: readonly string[],
): readonly string[] {
  const listed = members
    .filter(({ hostId }) => formerOwners.includes(hostId))
    .flatMap(({ addresses }) => addresses.map((multiaddr) => multiaddr.split("/")[2] ?? ""));
  const isTheirs = formerOwners.some((host) => versionHost(host) === record?.host);
  const all = new Set([...listed, ...((isTheirs && record?.addresses) || [])]);
  return [...all].filter((address) => isIP(address) !== 0 && !own.includes(address));
}
