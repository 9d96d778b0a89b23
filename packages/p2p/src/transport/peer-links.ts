import type { HostId } from "@berth/claims";
import { AgentError } from "@berth/runtime/agent-error";
import type { Connection, Stream } from "@libp2p/interface";
import type { MemberList } from "../identity/member-list.ts";
import type { Member } from "../peer-network.ts";
import { heartbeatIntervalMs } from "../peer-timing.ts";
import type { PeerNode } from "./libp2p-node.ts";
import { PeerLink, type PeerLinkDependencies, type PeerLinkEvents } from "./peer-link.ts";
import type { ProtocolNames } from "./protocol-names.ts";

export interface PeerLinksDependencies extends PeerLinkDependencies {
  readonly node: PeerNode;
  readonly names: ProtocolNames;
  readonly members: () => MemberList;
  readonly helloTimeoutMs: number;
  readonly beatPeersMax: number;
}

/** The host that dialed opens the link, and the other accepts it. A newer link replaces an older one. */
export class PeerLinks {
  readonly #deps: PeerLinksDependencies;
  readonly #events: PeerLinkEvents;
  readonly #links = new Map<HostId, PeerLink>();

  constructor(deps: PeerLinksDependencies, events: PeerLinkEvents) {
    this.#deps = deps;
    this.#events = {
      ...events,
      onEnd: (link) => {
        if (this.#links.get(link.member.hostId) !== link) return;
        this.#links.delete(link.member.hostId);
        events.onEnd(link);
      },
    };
  }

  async start(): Promise<void> {
    const { node, names } = this.#deps;
    const options = { maxInboundStreams: 2, maxOutboundStreams: 2 };
    for (const major of names.majors) {
      await node.handle(names.messages(major), (stream, connection) => this.#onMessages(stream, connection), options);
      await node.handle(names.heartbeats(major), (stream, connection) => this.#onBeats(stream, connection), options);
    }
  }

  get(host: HostId): PeerLink | undefined {
    return this.#links.get(host);
  }

  all(): readonly PeerLink[] {
    return [...this.#links.values()];
  }

  /** @throws libp2p's UnsupportedProtocolError if the peer shares no major version or belongs to another fleet */
  async open(connection: Connection, member: Member, signal: AbortSignal): Promise<void> {
    const { names } = this.#deps;
    const offers = names.majors.map((major) => names.messages(major));
    const stream = await connection.newStream(offers, { signal });
    const major = names.majorOf(stream.protocol);
    const link = this.#register(new PeerLink({ connection, member, major }, stream, this.#deps, this.#events));
    const beats = await connection.newStream(names.heartbeats(major), { signal });
    link.attachHeartbeats(beats);
  }

  get heartbeatIntervalMs(): number {
    return heartbeatIntervalMs(this.#deps.timing, this.#links.size, this.#deps.beatPeersMax);
  }

  tick(nowMs: number): void {
    const pauseMs = this.heartbeatIntervalMs;
    // In a large fleet heartbeats are spread over the interval, so that some host misses a dead peer very soon.
    const isStaggered = pauseMs > this.#deps.timing.beatMs;
    for (const [slot, link] of this.all().entries()) {
      if (link.hello === undefined && nowMs - link.openedMs > this.#deps.helloTimeoutMs) {
        link.end(new AgentError("ABORTED", `${link.member.hostId} did not complete the handshake`));
      }
      link.beat({ pauseMs, phase: isStaggered ? slot / this.#links.size : 0 });
    }
  }

  #register(link: PeerLink): PeerLink {
    const older = this.#links.get(link.member.hostId);
    this.#links.set(link.member.hostId, link);
    older?.end(new AgentError("ABORTED", "replaced by a newer connection"));
    this.#events.onOpened(link);
    return link;
  }

  #onMessages(stream: Stream, connection: Connection): void {
    const member = this.#deps.members().peer(connection.remotePeer.toString());
    if (member === undefined) {
      stream.abort(new AgentError("ABORTED", "not a member"));
      return;
    }
    const major = this.#deps.names.majorOf(stream.protocol);
    this.#register(new PeerLink({ connection, member, major }, stream, this.#deps, this.#events));
  }

  #onBeats(stream: Stream, connection: Connection): void {
    const link = this.all().find((candidate) => candidate.connection.id === connection.id);
    if (link === undefined) stream.abort(new AgentError("ABORTED", "heartbeat stream opened without a message stream"));
    else link.attachHeartbeats(stream);
  }
}
