import { BlockList, isIP } from "node:net";
import type { HostId } from "@berth/claims";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import { peerIdFromString } from "@libp2p/peer-id";
import { multiaddr } from "@multiformats/multiaddr";
import { addressError, dialedAddress } from "../discovery/addresses.ts";
import type { Member, MemberRole } from "../peer-network.ts";

/**
 * An invalid address is skipped and reported in `faults`. Rejecting the list instead would keep every agent from
 * starting, because the same signed list is on every disk.
 */
export class MemberList {
  readonly others: readonly Member[];
  readonly faults: ReadonlyMap<HostId, string>;
  /** This host's role, or `voter` if the host is not on the list. */
  readonly selfRole: MemberRole;
  readonly #byHost: ReadonlyMap<HostId, Member>;
  readonly #byPeer: ReadonlyMap<string, Member>;
  readonly #selfPeer: string;
  readonly #selfHasAddress: boolean;
  readonly #selfAddresses: readonly string[];
  readonly #paths = new Map<HostId, readonly string[]>();
  #ipAddresses: BlockList | undefined;

  /** @throws AgentError CONFIG_INVALID for an invalid or duplicate peer id */
  constructor(self: { readonly host: HostId; readonly peerId: string }, listed: readonly Member[]) {
    for (const member of listed) checkPeerId(member);
    const faults = new Map<HostId, string>();
    const members = listed.map((member) => withoutFaults(member, faults));
    this.faults = faults;
    this.others = members.filter(({ hostId, peerId }) => hostId !== self.host && peerId !== self.peerId);
    this.#byHost = new Map(this.others.map((member) => [member.hostId, member]));
    this.#byPeer = new Map(this.others.map((member) => [member.peerId, member]));
    if (this.#byHost.size !== this.others.length || this.#byPeer.size !== this.others.length) {
      throw new AgentError("CONFIG_INVALID", "a host or a peer id appears twice on the member list");
    }
    this.#selfPeer = self.peerId;
    const own = members.find(({ peerId }) => peerId === self.peerId);
    this.selfRole = own?.role ?? "voter";
    this.#selfHasAddress = own === undefined || own.addresses.length > 0;
    this.#selfAddresses = own?.addresses ?? [];
  }

  host(host: HostId): Member | undefined {
    return this.#byHost.get(host);
  }

  peer(peerId: string): Member | undefined {
    return this.#byPeer.get(peerId);
  }

  /** Canonical addresses, without those that this host has too, such as that of a host-only bridge. */
  pathsTo({ hostId, addresses }: Member): readonly string[] {
    const known = this.#paths.get(hostId);
    if (known !== undefined) return known;
    const foreign = addresses.filter((address) => !this.#selfAddresses.includes(address));
    const paths = [...new Set(foreign.map((address) => dialedAddress(multiaddr(address))))];
    this.#paths.set(hostId, paths);
    return paths;
  }

  /** Members that are listed by name or connect through a NAT are not recognized. */
  hasAddress(ip: string): boolean {
    this.#ipAddresses ??= ipAddressesOf(this.others);
    return isIP(ip) !== 0 && this.#ipAddresses.check(ip, isIP(ip) === 6 ? "ipv6" : "ipv4");
  }

  /**
   * Whether this host dials the member, instead of being dialed. The host with the lower peer id dials, so that no pair
   * has two links, which would silently break gossip. If that host cannot because its peer has no address, the peer
   * dials. Discovered addresses (`isFound`) count only if neither host has a listed address, because both sides must
   * reach the same decision.
   */
  isDialedBySelf(member: Member, isFound = false): boolean {
    const isLower = this.#selfPeer < member.peerId;
    if (member.addresses.length === 0) return isFound && isLower && !this.#selfHasAddress;
    return isLower || !this.#selfHasAddress;
  }
}

function checkPeerId({ hostId, peerId }: Member): void {
  try {
    peerIdFromString(peerId);
  } catch (error) {
    const message = `member ${hostId} on the member list: ${reasonOf(error)}`;
    throw new AgentError("CONFIG_INVALID", message, { cause: error });
  }
}

function withoutFaults(member: Member, faults: Map<HostId, string>): Member {
  const addresses = member.addresses.filter((address) => {
    const fault = addressError(address);
    if (fault !== undefined) faults.set(member.hostId, fault);
    return fault === undefined;
  });
  return addresses.length === member.addresses.length ? member : { ...member, addresses };
}

/** Node's `BlockList` is used as a set because it also matches IPv4-mapped IPv6 addresses. */
function ipAddressesOf(members: readonly Member[]): BlockList {
  const ipAddresses = new BlockList();
  for (const address of members.flatMap(({ addresses }) => addresses)) {
    const [, version, ip] = /\/ip([46])\/([^/]+)/.exec(address) ?? [];
    if (ip !== undefined) ipAddresses.addAddress(ip, version === "6" ? "ipv6" : "ipv4");
  }
  return ipAddresses;
}
