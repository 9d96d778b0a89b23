/**
 * The lease extender's transport: UDP on the port numbers of the peer network, sent to every address of a host
 * concurrently. It has no connection setup, no queue behind a large message and no retransmission backoff. This module
 * must not import libp2p, resolve a name or open a file.
 */
import type { KeyObject } from "node:crypto";
import { createSocket, type RemoteInfo, type Socket } from "node:dgram";
import { isIPv6 } from "node:net";
import type { Extension, HostId } from "@berth/claims";
import { claimedSender, type Datagram, decodeDatagram, encodeDatagram, senderTag } from "./datagram.ts";

export interface Endpoint {
  readonly ip: string;
  readonly port: number;
}

export interface ChannelPeer {
  readonly host: HostId;
  readonly publicKey: KeyObject;
  readonly endpoints: readonly Endpoint[];
}

export interface ChannelIdentity {
  readonly fleet: string;
  readonly self: HostId;
  readonly signer: KeyObject;
}

export interface ChannelListener {
  /** Set by the standby, so that an answered probe shows that the host has an agent. @default false */
  readonly ignoresProbes?: boolean;
  /** Handles a message and returns the reply, if any. */
  receive(from: HostId, message: Extension): Extension | undefined;
  /** Returns the text of the reply to a probe. @default the probe's own text */
  respond?(from: HostId, text: string): string;
  onProbed(host: HostId, text: string): void;
  onListenFailed(endpoint: Endpoint, code: string): void;
}

export class LeaseChannel {
  readonly #identity: ChannelIdentity;
  readonly #listener: ChannelListener;
  readonly #sockets = new Map<string, Socket>();
  #peers = new Map<string, ChannelPeer>();
  #probe = 0;

  constructor(identity: ChannelIdentity, listener: ChannelListener) {
    this.#identity = identity;
    this.#listener = listener;
  }

  setPeers(peers: readonly ChannelPeer[]): void {
    this.#peers = new Map(peers.map((peer) => [senderTag(peer.host), peer]));
  }

  /** Binds the endpoints that are not bound yet. Call again to retry an address that was missing. */
  listen(endpoints: readonly Endpoint[]): void {
    for (const endpoint of endpoints) this.#socketAt(endpoint);
  }

  send(to: HostId, datagram: Datagram): void {
    const { fleet, self, signer } = this.#identity;
    const endpoints = this.#peers.get(senderTag(to))?.endpoints ?? [];
    const bytes = encodeDatagram(datagram, { fleet, from: self, to }, signer);
    // Send from a wildcard address, so that the kernel picks the right source address for each network.
    for (const { ip, port } of endpoints)
      this.#socketAt({ ip: isIPv6(ip) ? "::" : "0.0.0.0", port: 0 }).send(bytes, port, ip, ignore);
  }

  /** Sends each text to each host. Replies to earlier calls are ignored from now on. */
  probe(hosts: readonly HostId[], texts: readonly string[] = [""]): void {
    this.#probe += 1;
    for (const host of hosts)
      for (const nonce of texts)
        this.send(host, { kind: "probe", cfg: 0, inc: 0, life: 0, attempt: this.#probe, nonce });
  }

  close(): void {
    for (const socket of this.#sockets.values()) socket.close();
    this.#sockets.clear();
  }

  #socketAt(endpoint: Endpoint): Socket {
    const { ip, port } = endpoint;
    const key = `${ip} ${port}`;
    const known = this.#sockets.get(key);
    if (known !== undefined) return known;
    const socket = createSocket(isIPv6(ip) ? { type: "udp6", ipv6Only: true } : { type: "udp4" });
    this.#sockets.set(key, socket);
    socket.on("message", (bytes, source) => this.#receive(socket, bytes, source));
    socket.on("error", ({ code = "", syscall }: NodeJS.ErrnoException) => {
      if (syscall !== "bind" || !this.#sockets.delete(key)) return;
      socket.close();
      if (port !== 0) this.#listener.onListenFailed(endpoint, code);
    });
    socket.bind({ address: ip, port, exclusive: true });
    return socket;
  }

  #receive(socket: Socket, bytes: Buffer, source: RemoteInfo): void {
    const { fleet, self, signer } = this.#identity;
    const peer = this.#peers.get(claimedSender(bytes) ?? "");
    if (peer === undefined || source.port === 0) return;
    const datagram = decodeDatagram(bytes, { fleet, from: peer.host, to: self }, peer.publicKey);
    const reply = datagram && this.#respond(peer.host, datagram);
    if (reply === undefined) return;
    socket.send(
      encodeDatagram(reply, { fleet, from: self, to: peer.host }, signer),
      source.port,
      source.address,
      ignore,
    );
  }

  #respond(from: HostId, datagram: Datagram): Datagram | undefined {
    const { kind, nonce } = datagram;
    if (kind === "probe" && this.#listener.ignoresProbes) return undefined;
    if (kind === "probe") return { ...datagram, kind: "probed", nonce: this.#listener.respond?.(from, nonce) ?? nonce };
    if (kind !== "probed") return this.#listener.receive(from, { ...datagram, kind });
    if (datagram.attempt === this.#probe) this.#listener.onProbed(from, nonce);
    return undefined;
  }
}

/** Send errors are ignored: the datagram counts as lost and is retransmitted. */
function ignore(): void {}
