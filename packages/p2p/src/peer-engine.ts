import type { HostId, Message } from "@berth/claims";
import { AgentError } from "@berth/runtime/agent-error";
import type { Connection, PeerId, Stream } from "@libp2p/interface";
import { peerIdFromString } from "@libp2p/peer-id";
import type { Multiaddr } from "@multiformats/multiaddr";
import type { AgentNotice } from "./agent-notice.ts";
import type { LanDiscovery } from "./discovery/lan-discovery.ts";
import { NameLookup } from "./discovery/name-lookup.ts";
import type { AwakeClock } from "./failure-detection/awake-clock.ts";
import { CloneGuard } from "./failure-detection/clone-guard.ts";
import { FailureDetector } from "./failure-detection/failure-detector.ts";
import { PeerRecord } from "./failure-detection/peer-record.ts";
import { abortConnections } from "./failure-detection/silent-links.ts";
import { Suspicions } from "./failure-detection/suspicions.ts";
import { GapPulls } from "./gossip/gap-pulls.ts";
import { GossipTopic, missingOutboundStream } from "./gossip/gossip-topic.ts";
import type { MemberList } from "./identity/member-list.ts";
import { reopenStream } from "./patches/gossipsub.ts";
import { PeerPaths } from "./paths/peer-paths.ts";
import type { PeerInternals } from "./peer-internals.ts";
import { dialMs, helloTimeoutMs, negotiationMs, timeoutScale } from "./peer-limits.ts";
import type { Member, MemberLiveness, MemberStatus, PeerDown, PeerUp } from "./peer-network.ts";
import type { PeerTally } from "./peer-tally.ts";
import type { PeerTiming } from "./peer-timing.ts";
import type { Hello } from "./schemas/frame-schema.ts";
import { isGossip } from "./schemas/message-rules.ts";
import { Dialer } from "./transport/dialer.ts";
import type { PeerNode } from "./transport/libp2p-node.ts";
import type { PeerLink } from "./transport/peer-link.ts";
import { PeerLinks } from "./transport/peer-links.ts";
import { oldestLevel, type ProtocolNames, smallPacketsRequest } from "./transport/protocol-names.ts";
import { guardMs, StreamGuard } from "./transport/stream-guard.ts";

/** After this many consecutive gaps that only pulls filled, a peer's gossip counts as broken despite open streams. */
const pullsWithoutGossipMax = 3;

export interface PeerEngineDependencies {
  readonly node: PeerNode;
  readonly fleet: string;
  readonly self: HostId;
  readonly names: ProtocolNames;
  readonly tally: PeerTally;
  readonly timing: PeerTiming;
  readonly clock: AwakeClock;
  readonly internals: PeerInternals;
  /** Absent if LAN discovery is off. */
  readonly lan?: LanDiscovery;
  readonly members: () => MemberList;
  readonly voters: () => readonly HostId[];
}

export interface PeerEngineEvents {
  readonly onMessage: (member: Member, message: Message) => void;
  readonly onNotice: (member: Member, notice: AgentNotice) => void;
  readonly onUp: (event: PeerUp) => void;
  readonly onDown: (event: PeerDown) => void;
}

/** Keeps every member connected. Each tick runs failure detection, gap repair, dialing and the stream guard. */
export class PeerEngine {
  readonly node: PeerNode;
  readonly links: PeerLinks;
  readonly topic: GossipTopic;
  readonly #deps: PeerEngineDependencies;
  readonly #events: PeerEngineEvents;
  readonly #records = new Map<HostId, PeerRecord>();
  readonly #pathsByRecord = new WeakMap<PeerRecord, PeerPaths>();
  readonly #peerIds = new Map<string, PeerId>();
  readonly #pulls: GapPulls;
  readonly #dialer: Dialer;
  readonly #guard: StreamGuard;
  readonly #suspicions: Suspicions;
  readonly #detector: FailureDetector;
  readonly #clones: CloneGuard;
  readonly #names: NameLookup;
  #guardedMs = 0;

  constructor(deps: PeerEngineDependencies, events: PeerEngineEvents) {
    this.#deps = deps;
    this.#events = events;
    this.node = deps.node;
    const { node, names, tally, clock, members } = deps;
    const { guards } = deps.internals;
    this.links = this.#createLinks();
    this.#names = new NameLookup(deps.internals);
    this.#clones = new CloneGuard({
      ...deps,
      links: this.links,
      connections: (member) => this.#allConnections(member),
    });
    this.#suspicions = new Suspicions({ ...deps, links: this.links, record: (host) => this.#records.get(host) });
    this.#detector = new FailureDetector({
      clock,
      timing: deps.timing,
      links: this.links,
      suspicions: this.#suspicions,
      onDown: events.onDown,
      records: () => this.#records.values(),
      connections: (member) => this.#connections(member),
      hasUntriedAddress: (member) => this.#paths(member).lacksStandby,
      onBroken: (member, connection, isLarge) => this.#paths(member).broken(connection, isLarge),
    });
    this.topic = new GossipTopic(
      { ...deps, guards, commonMajor: () => Math.min(...names.majors.slice(0, 1), ...this.#linkedMajors()) },
      {
        isAllowed: (member, bytes) => {
          const { sequence, gossipBucket: allowance } = this.#record(member);
          sequence.arrived();
          return allowance.take(bytes, performance.now());
        },
        onArrival: (member, position) => this.#record(member).sequence.receive(position, "gossip"),
        onMessage: (member, message) => this.#onMessage(member, message),
      },
    );
    const { history } = this.topic;
    const onBatch = (member: Member, bytes: Uint8Array) => this.#onPulled(member, bytes);
    this.#pulls = new GapPulls({ node, names, members, history, tally, onBatch });
    const diagnose = (member: Member) => this.#diagnose(member);
    const found = (member: Member) => [...(deps.lan?.addressesOf(member) ?? []), ...this.#names.addressesOf(member)];
    const isDialed = (member: Member) => members().isDialedBySelf(member, found(member).length > 0);
    const addressesOf = (member: Member) => [...member.addresses, ...found(member)];
    this.#dialer = new Dialer({
      node,
      links: this.links,
      tally,
      clock,
      timing: deps.timing,
      isDialed,
      addressesOf,
      diagnose,
      connections: (member) => this.#connections(member),
      standby: (member) => this.#paths(member).standby(),
    });
    this.#guard = new StreamGuard({
      tally,
      negotiationMs: guards.negotiationMs,
      connections: (member) => this.#connections(member),
      missingPart: (member) => this.#missingPart(member),
      reopen: (member, missing) => this.#reopen(member, missing),
      diagnose,
    });
    this.membersChanged();
  }

  /** Registers the stream handlers. Call before libp2p starts. */
  async start(): Promise<void> {
    await this.links.start();
    await this.#pulls.start();
    const onPings = (stream: Stream, connection: Connection) => this.#onPings(stream, connection);
    await this.node.handle(this.#deps.names.pings, onPings, { maxInboundStreams: 1 });
    this.node.addEventListener("connection:open", ({ detail }) => this.#onConnection(detail));
  }

  /** Subscribes to the gossip topic. Call after libp2p has started. */
  subscribe(): void {
    this.topic.start();
  }

  async stop(): Promise<void> {
    this.#detector.stop();
    this.#dialer.stop();
    for (const { member } of this.#records.values()) this.#paths(member).stop();
    for (const link of this.links.all()) link.end();
    this.topic.stop();
    await this.node.stop();
  }

  statuses(): readonly MemberStatus[] {
    const now = this.#deps.clock.nowMs;
    return [...this.#records].map(([host, record]) => {
      const status = {
        ...record.status(now, this.#suspicions.sinceMs(record, now), this.links.get(host)),
        ...this.#paths(record.member).status(now),
      };
      return this.#withClones(status);
    });
  }

  liveness(): readonly MemberLiveness[] {
    const now = this.#deps.clock.nowMs;
    return [...this.#records.values()].map((record) =>
      this.#withClones({
        member: record.member,
        state: record.usableState,
        isHeard: record.state === "up",
        silentMs: record.silentMs(now),
      }),
    );
  }

  /** Whether the host's last hello was below this level. */
  isBelow(host: HostId, level: number): boolean {
    return (this.#records.get(host)?.level ?? level) < level;
  }

  #withClones<Status extends Pick<MemberStatus, "member" | "twins">>(status: Status): Status {
    const clones = this.#clones.clonesOf(status.member);
    return clones === undefined ? status : { ...status, twins: [clones.kept.at, clones.refused.at] };
  }

  /** Whether a connection comes from a second machine with the key of a reachable member. */
  isClone(peerId: PeerId, address: Multiaddr): boolean {
    const member = this.#deps.members().peer(peerId.toString());
    return member !== undefined && this.#clones.refuses(member, address, this.#record(member).state === "up");
  }

  membersChanged(): void {
    const members = this.#deps.members();
    for (const [host, record] of this.#records) {
      if (members.host(host)?.peerId === record.member.peerId) continue;
      this.#pathsByRecord.get(record)?.stop();
      this.#records.delete(host);
      this.#peerIds.delete(record.member.peerId);
      this.#detector.reportDown(record, "removed");
      this.links.get(host)?.end(new AgentError("ABORTED", "no longer a member"));
      abortConnections(this.#allConnections(record.member), "no longer a member");
    }
    for (const member of members.others) this.#record(member).member = member;
  }

  tick(): void {
    const now = this.#deps.clock.nowMs;
    const { others } = this.#deps.members();
    const { guards } = this.#deps.internals;
    this.links.tick(now);
    this.#detector.check(now);
    this.#tickPaths(now);
    if (guards.pullGaps) for (const record of this.#records.values()) this.#pullGaps(record, now);
    const unreachable = others.filter(({ hostId }) => this.#records.get(hostId)?.state !== "up");
    this.#deps.lan?.tick(now, { reachable: others.length - unreachable.length, all: others.length });
    this.#names.tick(now, unreachable);
    this.#dialer.tick(others);
    if (now - this.#guardedMs < guardMs * timeoutScale(others.length)) return;
    this.#guardedMs = now;
    this.topic.mesh.update([...this.#records.values()].some((record) => this.#isLinkBroken(record, now)));
    if (guards.cutSilent) this.#guard.check(others, now);
  }

  #tickPaths(now: number): void {
    const voters = this.#deps.voters();
    const isVoter = voters.includes(this.#deps.self);
    for (const [host, record] of this.#records) {
      const link = this.links.get(host);
      const paths = this.#paths(record.member);
      if (paths.tick(link, isVoter || voters.includes(host), now) && link !== undefined) paths.abandon(link);
    }
  }

  #createLinks(): PeerLinks {
    return new PeerLinks(
      {
        ...this.#deps,
        helloTimeoutMs: Math.max(helloTimeoutMs, dialMs * timeoutScale(this.#deps.members().others.length)),
        beatPeersMax: this.#deps.internals.beatPeersMax,
        hello: (member) => this.#hello(member),
      },
      {
        onOpened: (link) => this.#onOpened(link),
        onHello: (link, hello) => this.#onHello(link, hello),
        onActivity: (link) => this.#onFrame(link),
        onMessage: ({ member }, message) => this.#onMessage(member, message),
        onNotice: ({ member }, notice) => {
          if (!this.isBelow(member.hostId, oldestLevel)) this.#events.onNotice(member, notice);
        },
        onProbe: (link, probe) => this.#suspicions.onProbe(link, probe, this.#deps.clock.nowMs),
        onProbed: ({ member }, reply) => this.#suspicions.onProbeReply(member.hostId, reply, this.#deps.clock.nowMs),
        onPaths: (link, report) => this.#paths(link.member).onReport(link, report),
        isAllowed: ({ member }, bytes) => this.#record(member).linkBucket.take(bytes, performance.now()),
        onPosition: ({ member }, position) => this.#record(member).sequence.announce(position),
        onEnd: ({ member, hello }) => {
          this.#record(member).lostMs = this.#deps.clock.nowMs;
          if (hello !== undefined) this.#dialer.lost(member);
        },
      },
    );
  }

  #hello(member: Member): Hello {
    const { fleet, self, internals } = this.#deps;
    const features = this.#paths(member).needsSmallPackets
      ? [...internals.features, smallPacketsRequest]
      : internals.features;
    return { t: "hello", fleet, host: self, features, ...this.topic.history.position };
  }

  #paths(member: Member): PeerPaths {
    const record = this.#record(member);
    const paths = this.#pathsByRecord.get(record) ?? new PeerPaths(this.#deps, record);
    this.#pathsByRecord.set(record, paths);
    return paths;
  }

  #sharesPaths(features: readonly string[]): boolean {
    return features.includes("paths") && this.#deps.internals.features.includes("paths");
  }

  #record(member: Member): PeerRecord {
    const known = this.#records.get(member.hostId);
    if (known !== undefined) return known;
    const created = new PeerRecord(member, this.#deps.clock.nowMs);
    // A message from a removed member may still be in flight, and must not recreate the member's record.
    if (this.#deps.members().host(member.hostId) !== undefined) this.#records.set(member.hostId, created);
    return created;
  }

  #linkedMajors(): readonly number[] {
    return this.links.all().map(({ major }) => major);
  }

  #connections(member: Member): readonly Connection[] {
    const paths = this.#paths(member);
    return this.#allConnections(member).filter((connection) => !paths.isAuxiliary(connection));
  }

  #allConnections(member: Member): readonly Connection[] {
    return this.node.getConnections(this.#peerId(member));
  }

  /** Cached: the stream guard checks every member twice a second, and parsing a key costs as much as a heartbeat. */
  #peerId({ peerId }: Member): PeerId {
    const known = this.#peerIds.get(peerId);
    if (known !== undefined) return known;
    const read = peerIdFromString(peerId);
    this.#peerIds.set(peerId, read);
    return read;
  }

  #onFrame({ member, hello }: PeerLink): void {
    const record = this.#record(member);
    const now = this.#deps.clock.nowMs;
    record.recordActivity(now);
    // A peer that timed out is up again as soon as a frame arrives on its link.
    const event = record.state === "down" && hello ? record.up(now, hello.features, true) : undefined;
    if (event !== undefined) this.#events.onUp(event);
  }

  #onHello(link: PeerLink, hello: Hello): void {
    const { member } = link;
    const record = this.#record(member);
    this.#clones.onHello(link, hello, record);
    record.sequence.onHello(hello);
    this.#paths(member).onHello(link, hello);
    // Frames may have been lost with the previous link, however short the gap. Both sides report the peer down and up
    // again, so that both retransmit.
    if (this.#sharesPaths(hello.features)) this.#detector.reportDown(record, "closed");
    const event = record.up(this.#deps.clock.nowMs, hello.features, false);
    this.#dialer.succeeded(member);
    if (event !== undefined) this.#events.onUp(event);
  }

  #onOpened(link: PeerLink): void {
    const { member, connection } = link;
    const previous = this.#connections(member).filter((other) => other !== connection);
    const wasStandby = this.#paths(member).opened(link, previous);
    // Otherwise this host dialed a second connection to detect a clone, and the hello decides which one stays.
    const replaces = wasStandby || connection.direction === "inbound";
    if (replaces && this.#deps.internals.guards.endOlder) abortConnections(previous, "replaced by a newer connection");
    // The identify exchange starts gossip on this connection. If it fails, the stream guard repairs the connection.
    this.node.services.identify.identify(connection).catch(() => {});
  }

  #onPings(stream: Stream, connection: Connection): void {
    const member = this.#deps.members().peer(connection.remotePeer.toString());
    if (member === undefined || this.links.get(member.hostId)?.connection === connection)
      stream.abort(new AgentError("ABORTED", "not a standby connection"));
    else this.#paths(member).accept(stream, connection);
  }

  /**
   * Closes a reconnecting peer's older connections, which the peer has abandoned even if this host has not noticed. For
   * a peer with standby connections only a new link proves that, not a new connection.
   */
  #onConnection(connection: Connection): void {
    if (connection.direction !== "inbound" || !this.#deps.internals.guards.endOlder) return;
    const member = this.#deps.members().peer(connection.remotePeer.toString());
    if (member !== undefined && this.#sharesPaths(this.#record(member).features)) return;
    const older = this.node.getConnections(connection.remotePeer).filter(({ id }) => id !== connection.id);
    abortConnections(older, "replaced by a newer connection");
  }

  #onPulled(member: Member, bytes: Uint8Array): void {
    const batch = this.topic.read(member, bytes);
    if (batch === undefined || this.#record(member).sequence.receive(batch, "pull") !== "new") return;
    this.#onMessage(member, batch.m);
  }

  #onMessage(member: Member, message: Message): void {
    if (isGossip(message) || !this.isBelow(member.hostId, oldestLevel)) this.#events.onMessage(member, message);
  }

  #pullGaps(record: PeerRecord, now: number): void {
    const { member, sequence } = record;
    const link = this.links.get(member.hostId);
    if (link?.hello?.features.includes("gap-pull") !== true || !this.#pulls.canPull(member.hostId)) return;
    const gap = sequence.takeGap(now, timeoutScale(this.#records.size));
    if (gap !== undefined) void this.#pulls.pull(member, link.connection, link.major, gap);
    const lost = sequence.takeLost();
    if (lost > 0) this.#deps.tally.count("gap-lost", lost);
  }

  /** Whether the peer is unreachable from this host but reachable from another, so that its gossip must be relayed. */
  #isLinkBroken(record: PeerRecord, now: number): boolean {
    return record.state !== "up" && record.reachableFromSince(this.#suspicions.sinceMs(record, now)).length > 0;
  }

  #missingPart(member: Member): string | undefined {
    const link = this.links.get(member.hostId);
    if (link?.isEstablished !== true) return "a stream for messages and heartbeats";
    if (this.#record(member).sequence.pullsWithoutGossip >= pullsWithoutGossipMax) return "working gossip delivery";
    return this.topic.missingPart(this.#peerId(member), this.#connections(member), link.major);
  }

  #reopen(member: Member, missing: string): boolean {
    const connection = this.links.get(member.hostId)?.connection;
    if (missing !== missingOutboundStream || connection === undefined) return false;
    reopenStream(this.node.services.gossip, this.#peerId(member), connection);
    return true;
  }

  /** Finds out why a connected member has no link. The identify protocol is unversioned, so any release responds. */
  async #diagnose(member: Member): Promise<string | undefined> {
    const connection = this.#connections(member)[0];
    if (connection === undefined || this.links.get(member.hostId) !== undefined) return undefined;
    const { names, tally, clock } = this.#deps;
    try {
      const signal = AbortSignal.timeout(negotiationMs);
      const { protocols } = await this.node.services.identify.identify(connection, { signal });
      if (names.majors.some((major) => protocols.includes(names.messages(major)))) return undefined;
      this.#record(member).incompatible(clock.nowMs);
      tally.warn(
        "incompatible",
        `${member.hostId} supports none of the protocol versions ${names.majors}`,
        member.hostId,
      );
      return "incompatible";
    } catch (error) {
      if (!(error instanceof Error) || error.name !== "UnsupportedProtocolError") return undefined;
      tally.warn("wrong-fleet", `${member.hostId} has a member's key and belongs to another fleet`, member.hostId);
      return "wrong-fleet";
    }
  }
}
