import { BlockList, isIP } from "node:net";
import type { HostId } from "@berth/claims";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import { peerIdFromString } from "@libp2p/peer-id";
import { multiaddr } from "@multiformats/multiaddr";
import { dialledAddress, faultOfAddress } from "../discovery/addresses.ts";
import type { Member, MemberRole } from "../peer-network.ts";

/**
 * Who belongs to the fleet, by host and by key. Immutable; a change is a new list. An address that cannot be dialled is left out and told in
 * `faults`: the list is signed and on every disk, so one that were refused for it would keep every agent from starting.
 */
export class MemberList {
  readonly others: readonly Member[];
  /** Members with an address that is none, and what is wrong with it. */
  readonly faults: ReadonlyMap<HostId, string>;
  /** What this host itself may do; a voter where the list does not have it. */
  readonly selfRole: MemberRole;
  readonly #byHost: ReadonlyMap<HostId, Member>;
  readonly #byPeer: ReadonlyMap<string, Member>;
  readonly #selfPeer: string;
  readonly #selfHasAddress: boolean;
  readonly #selfAddresses: readonly string[];
  readonly #paths = new Map<HostId, readonly string[]>();
  #places: BlockList | undefined;

  /** @throws AgentError CONFIG_INVALID for a peer id that is none, or one that stands there twice. */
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

  /** A member's addresses in canonical form, without those that this host has too, such as that of a host-only bridge. */
  pathsTo({ hostId, addresses }: Member): readonly string[] {
    const known = this.#paths.get(hostId);
    if (known !== undefined) return known;
    const foreign = addresses.filter((address) => !this.#selfAddresses.includes(address));
    const paths = [...new Set(foreign.map((address) => dialledAddress(multiaddr(address))))];
    this.#paths.set(hostId, paths);
    return paths;
  }

  /** Whether a member is listed at this IP address. Who is listed by name, or comes through a NAT, is not recognised. */
  hasAddress(ip: string): boolean {
    this.#places ??= placesOf(this.others);
    return isIP(ip) !== 0 && this.#places.check(ip, isIP(ip) === 6 ? "ipv6" : "ipv4");
  }

  /**
   * Whether this host is the one of the two that dials: the lower peer id, so that no pair ever has two links (that
   * is how gossip goes silent); the higher one where the lower has no address to dial. Addresses that only the local
   * network tells (`isFound`) count where neither has one on the list: each side must come to the same answer.
   */
  isDialledBySelf(member: Member, isFound = false): boolean {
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
    const fault = faultOfAddress(address);
    if (fault !== undefined) faults.set(member.hostId, fault);
    return fault === undefined;
  });
  return addresses.length === member.addresses.length ? member : { ...member, addresses };
}

/** Node's list of addresses to block is a list like any other, and knows that an IPv4 address may come dressed as IPv6. */
function placesOf(members: readonly Member[]): BlockList {
  const places = new BlockList();
  for (const address of members.flatMap(({ addresses }) => addresses)) {
    const [, version, ip] = /\/ip([46])\/([^/]+)/.exec(address) ?? [];
    if (ip !== undefined) places.addAddress(ip, version === "6" ? "ipv6" : "ipv4");
  }
  return places;
}
