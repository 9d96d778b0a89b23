import type { HostId } from "@berth/claims";
import type { Connection, Stream } from "@libp2p/interface";
import { multiaddr } from "@multiformats/multiaddr";
import { dialedAddress, hostOf } from "../discovery/addresses.ts";
import type { PeerRecord } from "../failure-detection/peer-record.ts";
import { abortConnections } from "../failure-detection/silent-links.ts";
import type { MemberList } from "../identity/member-list.ts";
import { setSmallWrites } from "../patches/yamux.ts";
import { timeoutScale } from "../peer-limits.ts";
import type { MemberStatus } from "../peer-network.ts";
import type { Hello } from "../schemas/frame-schema.ts";
import { type PathReport, pathsMax } from "../schemas/path-schema.ts";
import { encodeFrame } from "../schemas/wire-codec.ts";
import type { PeerNode } from "../transport/libp2p-node.ts";
import type { PeerLink } from "../transport/peer-link.ts";
import { type ProtocolNames, smallPacketsRequest } from "../transport/protocol-names.ts";
import { MtuProbes } from "./mtu-probes.ts";
import { AddressStates, BreakHistory } from "./path-history.ts";
import { PingChannel, type PingChannelDependencies } from "./ping-channel.ts";
import { Standbys } from "./standbys.ts";

export interface PeerPathsDependencies extends PingChannelDependencies {
  readonly self: HostId;
  readonly node: PeerNode;
  readonly names: ProtocolNames;
  readonly members: () => MemberList;
}

/**
 * The network paths to one peer: standby connections, MTU probes and the state of each address. Additional connections
 * are opened only to a peer with the feature `paths`, because earlier releases treat a second connection as a
 * replacement of the first.
 */
export class PeerPaths {
  readonly #deps: PeerPathsDependencies;
  readonly #record: PeerRecord;
  readonly #standbys: Standbys;
  readonly #probes: MtuProbes;
  /** `#remote` has the peer's addresses as dialed from here; `#local` has this host's, as the peer reports them. */
  readonly #remote = new AddressStates();
  readonly #local = new AddressStates();
  readonly #breaks = new BreakHistory();
  #reported: Pick<PathReport, "blackHoles" | "smallPackets"> = { blackHoles: [], smallPackets: false };
  /** IP addresses that the peer has dialed from. They count as having worked if the two hosts swap roles. */
  #sources: readonly string[] = [];
  #isReportDue = false;
  #keepsStandbys = false;

  constructor(deps: PeerPathsDependencies, record: PeerRecord) {
    this.#deps = deps;
    this.#record = record;
    const { clock, timing } = deps;
    const common = { clock, timing, record, dial: this.#dial.bind(this) };
    this.#standbys = new Standbys({
      ...common,
      hasWorked: (address) => this.#remote.hasWorked(address),
      onState: (address, isUp) => {
        if (!isUp && this.#sources.includes(hostOf(multiaddr(address)))) this.#remote.markWorked(address);
        if (this.#remote.set(address, isUp, clock.nowMs)) this.#isReportDue = true;
      },
      onBroken: (connection) => this.broken(connection, false),
    });
    this.#probes = new MtuProbes({
      ...common,
      onChange: () => {
        this.#isReportDue = true;
      },
    });
  }

  get needsSmallPackets(): boolean {
    return this.#probes.needsSmallPackets;
  }

  get lacksStandby(): boolean {
    return this.#keepsStandbys && this.standby() === undefined;
  }

  isAuxiliary(connection: Connection): boolean {
    return this.#standbys.has(connection) || this.#probes.connection === connection;
  }

  standby(): Connection | "pending" | undefined {
    return this.#standbys.candidate();
  }

  /** Accepts a standby or probe connection that the peer dialed. The receiver cannot distinguish the two. */
  accept(stream: Stream, connection: Connection): void {
    this.#noteSource(connection);
    this.#standbys.add(new PingChannel(connection, stream, this.#deps));
  }

  /** Records a connection that the network broke. `mayBeMtu` means that possibly only large packets were dropped. */
  broken({ remoteAddr, direction }: Connection, mayBeMtu: boolean): void {
    const host = hostOf(remoteAddr);
    this.#breaks.add(host, this.#deps.clock.nowMs);
    if (!mayBeMtu) return;
    const { addresses } = this.#record.member;
    const listed = addresses.find((address) => hostOf(multiaddr(address)) === host) ?? addresses[0];
    this.#probes.suspect(direction === "outbound" ? dialedAddress(remoteAddr) : listed, direction === "outbound");
  }

  /** Returns whether the new link uses a standby. `former` has the other connections, except standbys and probes. */
  opened(link: PeerLink, former: readonly Connection[]): boolean {
    this.#noteSource(link.connection);
    const wasStandby = this.#standbys.promote(link.connection);
    // The previous link still appeared open, so the peer's TCP reset did not get through.
    if (wasStandby && this.#record.lostMs === undefined)
      for (const connection of former) this.broken(connection, false);
    return wasStandby;
  }

  /** Handles the peer's hello. Call before sending anything in response. */
  onHello(link: PeerLink, { life, features }: Hello): void {
    this.#breaks.onHello(life);
    this.#remote.reset();
    this.#local.reset();
    this.#reported = { blackHoles: [], smallPackets: features.includes(smallPacketsRequest) };
    // This host's hello may have requested small packets that are no longer needed.
    this.#isReportDue ||= this.needsSmallPackets;
    this.#sizePackets(link);
  }

  onReport(link: PeerLink, report: PathReport): void {
    this.#local.adopt(report.paths, this.#deps.clock.nowMs);
    this.#reported = report;
    this.#sizePackets(link);
  }

  /** `wantsStandbys`: either host is a voter. Returns true if the link is unresponsive and a standby works. */
  tick(link: PeerLink | undefined, wantsStandbys: boolean, nowMs: number): boolean {
    const { timing, members } = this.#deps;
    // Delay further handshakes while a new link is busy with gossip and status.
    const settleMs = Math.min(timing.beatMs, 1_000) * timeoutScale(members().others.length);
    const isSettled = link?.isEstablished === true && nowMs - link.openedMs >= settleMs && link.can("paths");
    this.#standbys.watch(link, nowMs);
    this.#probes.tick(isSettled && this.#record.state === "up", nowMs);
    if (link === undefined) {
      this.#standbys.abortDials();
      return false;
    }
    if (isSettled && link.connection.direction === "outbound") this.#maintain(link, wantsStandbys, nowMs);
    // Only the dialing side refreshes these states. Here, a state from an earlier link would stay `lost` forever.
    else if (isSettled && this.#remote.retain([])) this.#isReportDue = true;
    if (this.#isReportDue && link.hello !== undefined) this.#report(link);
    return link.hello !== undefined && this.#standbys.isLinkBypassed(nowMs);
  }

  /** Closes a link that {@link tick} found unresponsive. The dialing host then opens the next link over a standby. */
  abandon(link: PeerLink): void {
    this.broken(link.connection, true);
    abortConnections([link.connection], "unresponsive while a standby connection works");
    link.end();
  }

  stop(): void {
    this.#standbys.abortDials();
    this.#probes.abort();
  }

  status(nowMs: number): Pick<MemberStatus, "paths" | "blackHoles" | "flapping"> {
    const { self } = this.#deps;
    const { member, state } = this.#record;
    const flapping = this.#breaks.flapping(nowMs);
    if (state !== "up") return flapping.length > 0 ? { flapping } : {};
    const paths = [...this.#remote.statuses(member.hostId, nowMs), ...this.#local.statuses(self, nowMs)];
    const blackHoles = [
      ...this.#probes.blackHoles.map((address) => ({ host: member.hostId, address })),
      ...this.#reported.blackHoles.map((address) => ({ host: self, address })),
    ];
    return {
      ...(paths.length > 0 && { paths }),
      ...(blackHoles.length > 0 && { blackHoles }),
      ...(flapping.length > 0 && { flapping }),
    };
  }

  #noteSource({ direction, remoteAddr }: Connection): void {
    if (direction === "inbound")
      this.#sources = [...new Set([hostOf(remoteAddr), ...this.#sources])].slice(0, pathsMax);
  }

  #maintain(link: PeerLink, wantsStandbys: boolean, nowMs: number): void {
    const listed = this.#record.member.addresses;
    const isWanted = wantsStandbys && listed.length > 1;
    if (!isWanted && !this.#keepsStandbys) return;
    this.#keepsStandbys = isWanted;
    const addresses = isWanted ? this.#deps.members().pathsTo(this.#record.member).slice(0, pathsMax) : [];
    this.#standbys.maintain(addresses, link, nowMs);
    if (this.#remote.retain(addresses)) this.#isReportDue = true;
  }

  #report(link: PeerLink): void {
    this.#isReportDue = false;
    this.#sizePackets(link);
    if (!link.can("paths")) return;
    const { blackHoles, needsSmallPackets: smallPackets } = this.#probes;
    const report: PathReport = { t: "paths", paths: this.#remote.report(), blackHoles, smallPackets };
    link.send(encodeFrame(report), "urgent");
  }

  #sizePackets({ connection }: PeerLink): void {
    setSmallWrites(connection, this.needsSmallPackets || this.#reported.smallPackets);
  }

  async #dial(address: string, signal: AbortSignal): Promise<PingChannel> {
    const { node, names } = this.#deps;
    const connection = await node.services.connect(multiaddr(`${address}/p2p/${this.#record.member.peerId}`), {
      signal,
    });
    try {
      return new PingChannel(connection, await connection.newStream(names.pings, { signal }), this.#deps);
    } catch (error) {
      abortConnections([connection], "the ping stream could not be opened");
      throw error;
    }
  }
}
