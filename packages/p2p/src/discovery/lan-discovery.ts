import { createHash } from "node:crypto";
import type { HostId } from "@berth/claims";
import type { PeerId } from "@libp2p/interface";
import type { Multiaddr } from "@multiformats/multiaddr";
import type { MemberList } from "../identity/member-list.ts";
import type { PeerTally } from "../peer-tally.ts";
import { addressError, dialedAddress, withoutHostInternal } from "./addresses.ts";
import { MdnsClient } from "./mdns-client.ts";

const defaultPort = 5353;
/** Up to this fleet size all hosts respond while a member is missing. More responses would flood the network. */
const respondersMax = 32;
/** An ordinary restart is over within the start delay. Peers may still be querying during the stop delay. */
const startDelayMs = 5_000;
const stopDelayMs = 60_000;
/** Limit on discovered addresses per member, against forged responses. */
const addressesMax = 8;

export interface LanDiscoveryInit {
  readonly fleet: string;
  readonly members: () => MemberList;
  readonly tally: PeerTally;
  /** UDP port. Tests use a different one. @default 5353 */
  readonly port?: number | undefined;
  readonly always: boolean;
}

export interface LanDependencies {
  readonly peerId: PeerId;
  readonly addressManager: { getAddresses(): readonly Multiaddr[] };
}

/** In mode `asks` the host sends queries and responds to them. In mode `answers` it only responds. */
export type LanMode = "off" | "answers" | "asks";

export function wantedMode({ reachable, all }: { readonly reachable: number; readonly all: number }): LanMode {
  if (reachable === all) return "off";
  if (reachable === 0) return "asks";
  return all < respondersMax ? "answers" : "off";
}

/**
 * Discovers members' addresses on the local network by multicast DNS, in addition to those in the signed member list.
 * Responses from non-members are discarded, so they cannot exhaust memory. A forged address leads to a host that cannot
 * authenticate with the member's key. libp2p does not dial these addresses itself; the dialer does.
 */
export class LanDiscovery {
  readonly #init: LanDiscoveryInit;
  readonly #found = new Map<string, readonly string[]>();
  readonly #switch: LanSwitch;
  #deps: LanDependencies | undefined;
  #running: MdnsClient | undefined;

  constructor(init: LanDiscoveryInit) {
    this.#init = init;
    this.#switch = new LanSwitch(init.always ? "asks" : "off");
  }

  /** Returns the member's discovered addresses, newest first. */
  addressesOf({ peerId }: { readonly hostId: HostId; readonly peerId: string }): readonly string[] {
    return this.#found.get(peerId) ?? [];
  }

  /** Not registered as peer discovery, because libp2p would then store every machine that ever responded. */
  service(deps: LanDependencies): { start(): Promise<void>; stop(): Promise<void> } {
    return {
      start: async () => {
        this.#deps = deps;
        await this.#run(this.#switch.mode);
      },
      stop: async () => {
        this.#deps = undefined;
        await this.#run("off");
      },
    };
  }

  /** Call at every tick, with the number of reachable peers. */
  tick(nowMs: number, peers: { readonly reachable: number; readonly all: number }): void {
    if (this.#init.always || this.#deps === undefined) return;
    const mode = this.#switch.update(nowMs, wantedMode(peers));
    if (mode !== undefined) void this.#run(mode);
  }

  async #run(mode: LanMode): Promise<void> {
    const { fleet, port } = this.#init;
    const before = this.#running;
    this.#running = undefined;
    await before?.stop();
    if (mode === "off" || this.#deps === undefined) return;
    // The fleet's name must not be broadcast, and its hash separates fleets just as well.
    const label = createHash("sha256").update(`berth-lan ${fleet}`).digest("hex").slice(0, 16);
    const { peerId, addressManager } = this.#deps;
    this.#running = new MdnsClient({
      service: `_berth-${label}._udp.local`,
      port: port ?? defaultPort,
      repeatsQuery: mode === "asks",
      peerId: peerId.toString(),
      addresses: () => withoutHostInternal(addressManager.getAddresses().map(dialedAddress)),
      onResponse: (peer, addresses) => this.#onResponse(peer, addresses),
    });
    this.#running.start();
  }

  #onResponse(peerId: string, addresses: readonly string[]): void {
    const { members, tally } = this.#init;
    const member = members().peer(peerId);
    if (member === undefined) return;
    const known = this.#found.get(member.peerId) ?? [];
    // Earlier releases announce the address of virbr0, at which this host would dial itself.
    const announced = withoutHostInternal(addresses).filter((address) => addressError(address) === undefined);
    const added = announced.filter((address) => !known.includes(address) && !member.addresses.includes(address));
    if (added.length === 0) return;
    this.#found.set(member.peerId, [...new Set([...added, ...known])].slice(0, addressesMax));
    tally.count("discovered", added.length);
    tally.info(
      "discovered",
      `${member.hostId} was discovered at ${added.join(", ")} on the local network`,
      member.hostId,
    );
  }
}

export class LanSwitch {
  #mode: LanMode;
  #wanted: LanMode;
  #sinceMs = 0;

  constructor(mode: LanMode) {
    this.#mode = mode;
    this.#wanted = mode;
  }

  get mode(): LanMode {
    return this.#mode;
  }

  update(nowMs: number, wanted: LanMode): LanMode | undefined {
    if (wanted !== this.#wanted) {
      this.#wanted = wanted;
      this.#sinceMs = nowMs;
    }
    const rank = ["off", "answers", "asks"];
    const delayMs = rank.indexOf(wanted) > rank.indexOf(this.#mode) ? startDelayMs : stopDelayMs;
    if (wanted === this.#mode || nowMs - this.#sinceMs < delayMs) return undefined;
    this.#mode = wanted;
    return wanted;
  }
}
