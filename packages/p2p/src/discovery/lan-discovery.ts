import { createHash } from "node:crypto";
import type { HostId } from "@berth/claims";
import type { PeerId } from "@libp2p/interface";
import type { Multiaddr } from "@multiformats/multiaddr";
import type { MemberList } from "../identity/member-list.ts";
import type { PeerTally } from "../peer-tally.ts";
import { dialledAddress, faultOfAddress, withoutHostInternal } from "./addresses.ts";
import { LanQuestions } from "./lan-questions.ts";

/** mDNS's own port. */
const defaultPort = 5353;
/** Members of a fleet in which all answer while one is missing. In a larger one so many answers would be a flood. */
const answeringMax = 32;
/** Default delays before discovery starts and stops, in ms: an ordinary restart is over by then, and peers may still be querying. */
const beginsAfterMs = 5_000;
const endsAfterMs = 60_000;
/** Addresses that are kept of one member; a member that answers with more than that is not moving but lying. */
const addressesMax = 8;

export interface LanDiscoveryInit {
  readonly fleet: string;
  readonly members: () => MemberList;
  readonly tally: PeerTally;
  /** UDP port. @default 5353, mDNS's own; tests take another */
  readonly port?: number | undefined;
  /** Also while all members are reachable. */
  readonly always: boolean;
}

export interface LanDependencies {
  readonly peerId: PeerId;
  readonly addressManager: { getAddresses(): readonly Multiaddr[] };
}

/** `asks`: asks and answers. */
export type LanMode = "off" | "answers" | "asks";

/** A host that reaches no peer queries for them; the others only answer. */
export function wantedMode({ heard, all }: { readonly heard: number; readonly all: number }): LanMode {
  if (heard === all) return "off";
  if (heard === 0) return "asks";
  return all < answeringMax ? "answers" : "off";
}

/**
 * Addresses of members that multicast DNS finds on the local network, beside those of the signed list. A host that is not on the list is
 * forgotten at once, so no stranger can fill this host's memory with names; and an address that is a lie leads to a host that cannot
 * prove the member's key. libp2p dials no host by itself: the dialler takes these.
 */
export class LanDiscovery {
  readonly #init: LanDiscoveryInit;
  readonly #found = new Map<string, readonly string[]>();
  readonly #switch: LanSwitch;
  #deps: LanDependencies | undefined;
  #running: LanQuestions | undefined;

  constructor(init: LanDiscoveryInit) {
    this.#init = init;
    this.#switch = new LanSwitch(init.always ? "asks" : "off");
  }

  /** Newest first. */
  addressesOf({ peerId }: { readonly hostId: HostId; readonly peerId: string }): readonly string[] {
    return this.#found.get(peerId) ?? [];
  }

  /** libp2p starts and stops it with the node. Not as its discovery: that would keep every machine that ever answered. */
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
  look(nowMs: number, peers: { readonly heard: number; readonly all: number }): void {
    if (this.#init.always || this.#deps === undefined) return;
    const mode = this.#switch.look(nowMs, wantedMode(peers));
    if (mode !== undefined) void this.#run(mode);
  }

  async #run(mode: LanMode): Promise<void> {
    const { fleet, port } = this.#init;
    const before = this.#running;
    this.#running = undefined;
    await before?.stop();
    if (mode === "off" || this.#deps === undefined) return;
    // The fleet's name does not belong on the wire; its hash keeps two fleets apart as well.
    const label = createHash("sha256").update(`berth-lan ${fleet}`).digest("hex").slice(0, 16);
    const { peerId, addressManager } = this.#deps;
    this.#running = new LanQuestions({
      service: `_berth-${label}._udp.local`,
      port: port ?? defaultPort,
      asks: mode === "asks",
      peerId: peerId.toString(),
      addresses: () => withoutHostInternal(addressManager.getAddresses().map(dialledAddress)),
      onAnswer: (peer, addresses) => this.#heard(peer, addresses),
    });
    this.#running.start();
  }

  #heard(peerId: string, addresses: readonly string[]): void {
    const { members, tally } = this.#init;
    const member = members().peer(peerId);
    if (member === undefined) return;
    const known = this.#found.get(member.peerId) ?? [];
    // Earlier releases announce the address of virbr0, at which this host would dial itself.
    const told = withoutHostInternal(addresses).filter((address) => faultOfAddress(address) === undefined);
    const news = told.filter((address) => !known.includes(address) && !member.addresses.includes(address));
    if (news.length === 0) return;
    this.#found.set(member.peerId, [...new Set([...news, ...known])].slice(0, addressesMax));
    tally.count("discovered", news.length);
    tally.info(
      "discovered",
      `${member.hostId} was discovered at ${news.join(", ")} on the local network`,
      member.hostId,
    );
  }
}

/** Debounces the mode: more discovery starts soon, less only after a longer delay. */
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

  /** The new mode when it changes. */
  look(nowMs: number, wanted: LanMode): LanMode | undefined {
    if (wanted !== this.#wanted) {
      this.#wanted = wanted;
      this.#sinceMs = nowMs;
    }
    const rank = ["off", "answers", "asks"];
    const delayMs = rank.indexOf(wanted) > rank.indexOf(this.#mode) ? beginsAfterMs : endsAfterMs;
    if (wanted === this.#mode || nowMs - this.#sinceMs < delayMs) return undefined;
    this.#mode = wanted;
    return wanted;
  }
}
