/**
 * libp2p's own discovery sends its queries along the default route, so they are lost on an isolated network. This
 * client uses each of the machine's networks.
 */
import { isPrivate } from "@libp2p/utils";
import { multiaddr } from "@multiformats/multiaddr";
import multicastDns, { type MulticastDNS, type QueryPacket, type ResponsePacket } from "multicast-dns";
import { hostNetworks } from "./addresses.ts";

const intervalMs = 10_000;
/** Size limit of a string in a TXT record (RFC 6763, 6.1). */
const recordBytes = 255;

export interface MdnsClientInit {
  readonly service: string;
  readonly port: number;
  /** Whether to repeat the query periodically. Otherwise the host queries once and then only responds. */
  readonly repeatsQuery: boolean;
  readonly peerId: string;
  readonly addresses: () => readonly string[];
  /** Called with a responder's addresses, without the trailing peer id. */
  readonly onResponse: (peerId: string, addresses: readonly string[]) => void;
}

export class MdnsClient {
  readonly #init: MdnsClientInit;
  readonly #sockets = new Map<string, MulticastDNS>();
  #timer: NodeJS.Timeout | undefined;

  constructor(init: MdnsClientInit) {
    this.#init = init;
  }

  start(): void {
    this.#scanNetworks();
    this.#timer = setInterval(() => this.#scanNetworks(), intervalMs);
  }

  async stop(): Promise<void> {
    clearInterval(this.#timer);
    const sockets = [...this.#sockets.values()];
    this.#sockets.clear();
    await Promise.all(sockets.map(closeSocket));
  }

  #scanNetworks(): void {
    const networks = hostNetworks();
    for (const [network, socket] of this.#sockets) {
      if (networks.includes(network)) {
        if (this.#init.repeatsQuery) this.#query(socket);
      } else {
        this.#sockets.delete(network);
        void closeSocket(socket);
      }
    }
    for (const network of networks) if (!this.#sockets.has(network)) this.#sockets.set(network, this.#open(network));
  }

  #open(network: string): MulticastDNS {
    // Bind to all addresses, because a socket bound to a unicast address receives no multicast.
    const socket = multicastDns({ port: this.#init.port, interface: network, bind: "0.0.0.0" });
    // The port is in use or the network is gone. The next scan retries, and the member list is used meanwhile.
    socket.on("error", () => {
      if (this.#sockets.get(network) === socket) this.#sockets.delete(network);
      void closeSocket(socket);
    });
    socket.on("query", (query) => this.#respond(socket, query));
    socket.on("response", (response) => this.#onResponse(response));
    this.#query(socket);
    return socket;
  }

  #query(socket: MulticastDNS): void {
    socket.query({ questions: [{ name: this.#init.service, type: "PTR" }] });
  }

  #respond(socket: MulticastDNS, { questions = [] }: QueryPacket): void {
    const { service, peerId, addresses } = this.#init;
    if (questions[0]?.name !== service) return;
    const name = `${peerId}.${service}`;
    const texts = addressesToAnnounce(addresses())
      .map((address) => `dnsaddr=${address}/p2p/${peerId}`)
      .filter((text) => text.length <= recordBytes);
    if (texts.length === 0) return;
    const common = { ttl: 120, class: "IN" } as const;
    socket.respond([
      { ...common, name: service, type: "PTR", data: name },
      ...texts.map((data) => ({ ...common, name, type: "TXT", data }) as const),
    ]);
  }

  #onResponse({ answers = [], additionals = [] }: ResponsePacket): void {
    const { service, onResponse: onAnswer } = this.#init;
    if (!answers.some(({ name, type }) => type === "PTR" && name === service)) return;
    const texts = [...answers, ...additionals].flatMap((record) => (record.type === "TXT" ? record.data : []));
    const found = texts.flatMap((text) => {
      const [, address, peerId] = /^dnsaddr=(.+)\/p2p\/([^/]+)$/.exec(text.toString()) ?? [];
      return address === undefined || peerId === undefined ? [] : [{ address, peerId }];
    });
    for (const [peerId, group] of Map.groupBy(found, (entry) => entry.peerId))
      onAnswer(
        peerId,
        group.map(({ address }) => address),
      );
  }
}

/** Announces private addresses, and loopback only if there are no others, as on a machine without a network. */
function addressesToAnnounce(addresses: readonly string[]): readonly string[] {
  const local = addresses.filter((address) => isPrivate(multiaddr(address)));
  const others = local.filter((address) => !/^\/ip4\/127\.|^\/ip6\/::1\//.test(address));
  return others.length === 0 ? local : others;
}

function closeSocket(socket: MulticastDNS): Promise<void> {
  return new Promise((resolve) => socket.destroy(resolve));
}
