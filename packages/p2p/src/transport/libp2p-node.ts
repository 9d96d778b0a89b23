import { type GossipSub, gossipsub } from "@libp2p/gossipsub";
import { type Identify, identify } from "@libp2p/identify";
import type { ConnectionGater, Libp2p, MultiaddrConnection, PeerId } from "@libp2p/interface";
import { preSharedKey } from "@libp2p/pnet";
import { type Multiaddr, multiaddr } from "@multiformats/multiaddr";
import { createLibp2p } from "libp2p";
import type { LanDiscovery } from "../discovery/lan-discovery.ts";
import type { ClonePredicate } from "../failure-detection/clone-detector.ts";
import { narrowMesh } from "../gossip/mesh-width.ts";
import type { MemberList } from "../identity/member-list.ts";
import { patchedNoise } from "../patches/noise.ts";
import { patchedYamux } from "../patches/yamux.ts";
import type { PeerGuards } from "../peer-internals.ts";
import * as limits from "../peer-limits.ts";
import type { PeerNetworkInit } from "../peer-network.ts";
import type { PeerTally } from "../peer-tally.ts";
import { peerTiming } from "../peer-timing.ts";
import { HandshakeSlots } from "./handshake-slots.ts";
import { PortProbes } from "./port-probes.ts";
import type { ProtocolNames } from "./protocol-names.ts";
import { type Connect, quickConnect } from "./quick-connect.ts";
import { upgradeFailures } from "./upgrade-failures.ts";

export type PeerNode = Libp2p<{
  readonly identify: Identify;
  readonly gossip: GossipSub;
  readonly listen: (address: string) => Promise<void>;
  readonly connect: Connect;
}>;

export interface PeerNodeDependencies {
  readonly init: PeerNetworkInit;
  readonly names: ProtocolNames;
  readonly guards: PeerGuards;
  readonly tally: PeerTally;
  readonly members: () => MemberList;
  readonly isClone: ClonePredicate;
  readonly lan?: LanDiscovery;
}

/** Does not start the node. libp2p's discovery is off, because peers come from the member list. */
export function createPeerNode(deps: PeerNodeDependencies): Promise<PeerNode> {
  const { init, names, guards, tally, members, lan } = deps;
  const probes = new PortProbes();
  const memberCount = members().others.length;
  return createLibp2p({
    start: false,
    privateKey: init.key.privateKey,
    nodeInfo: { name: "berth", version: "0", userAgent: "berth" },
    addresses: { listen: [...init.listen] },
    transports: [
      quickConnect(
        {
          maxConnections: limits.connectionsMax(memberCount),
          dialOpts: { noDelay: true },
          listenOpts: { noDelay: true },
        },
        peerTiming(init.fenceMs).connectMs,
      ),
    ],
    connectionEncrypters: [patchedNoise()],
    ...(init.networkKey !== undefined && { connectionProtector: preSharedKey({ psk: init.networkKey }) }),
    streamMuxers: [
      patchedYamux({
        // yamux's pings add nothing to Berth's heartbeats, and each would wake both hosts.
        enableKeepAlive: false,
        maxInboundStreams: limits.streamsMax,
        maxOutboundStreams: limits.streamsMax,
        streamOptions: {
          maxReadBufferLength: limits.readBufferBytes,
          maxWriteBufferLength: limits.queueBytesMax,
        },
      }),
    ],
    connectionGater: connectionRules(deps, probes),
    connectionManager: connectionLimits(memberCount, guards),
    // libp2p's connection monitor is only a fallback for Berth's heartbeats, and runs rarely because each ping opens a
    // stream. With its default timeout it would close all links when either host is busy for five seconds.
    connectionMonitor: {
      protocolPrefix: names.prefix,
      pingInterval: limits.pingIntervalMs(memberCount),
      pingTimeout: { minTimeout: limits.pingMs },
    },
    metrics: () => upgradeFailures(tally, probes),
    services: {
      identify: identify({
        protocolPrefix: names.prefix,
        timeout: limits.negotiationMs * limits.timeoutScale(memberCount),
        maxMessageSize: 8 * 1024,
        maxInboundStreams: 2,
        maxObservedAddresses: 1,
        // Gossip starts on the connection that is identified, which must be the link's connection and not a standby.
        runOnConnectionOpen: false,
      }),
      gossip: gossipService(names, guards),
      listen:
        (components: { transportManager: { listen(addresses: Multiaddr[]): Promise<void> } }) => (address: string) =>
          components.transportManager.listen([multiaddr(address)]),
      connect: ({ transportManager }: { transportManager: { dial: Connect } }): Connect =>
        transportManager.dial.bind(transportManager),
      ...(lan !== undefined && {
        lan: (components: Parameters<LanDiscovery["service"]>[0]) => lan.service(components),
      }),
    },
  });
}

function connectionLimits(memberCount: number, guards: PeerGuards) {
  const scale = limits.timeoutScale(memberCount);
  const connectMs = limits.dialMs * scale;
  return {
    maxConnections: limits.connectionsMax(memberCount),
    inboundConnectionThreshold: limits.connectionsPerSecond(memberCount),
    // `HandshakeSlots` enforces this limit instead, with a better choice of which connection to refuse.
    maxIncomingPendingConnections: Number.POSITIVE_INFINITY,
    maxParallelDials: 16,
    inboundUpgradeTimeout: Math.max(limits.upgradeMs, connectMs),
    outboundStreamProtocolNegotiationTimeout: guards.negotiationMs * scale,
    inboundStreamProtocolNegotiationTimeout: Math.max(limits.helloTimeoutMs, connectMs),
    // The dialer times out sooner, by a clock that excludes stalls of this process.
    dialTimeout: limits.dialMaxMs * scale,
    addressDialTimeout: limits.dialMaxMs * scale,
    // The dialer handles reconnects, because libp2p gives up permanently after a minute.
    reconnectRetries: 0,
  };
}

function gossipService(names: ProtocolNames, guards: PeerGuards) {
  const make = gossipsub({
    globalSignaturePolicy: "StrictSign",
    // Without this function, the signature of every duplicate would be verified.
    fastMsgIdFn: ({ from, seqno }) => `${latin1(from)}/${latin1(seqno)}`,
    allowedTopics: names.majors.map((major) => names.topic(major)),
    allowPublishToZeroTopicPeers: true,
    fallbackToFloodsub: false,
    doPX: false,
    emitSelf: false,
    ...narrowMesh,
    // Message ids need no advertising: batches are numbered, heartbeats carry the last number, and gaps are pulled.
    Dlazy: 0,
    gossipFactor: 0,
    maxInboundStreams: 2,
    maxOutboundStreams: 2,
    maxInboundDataLength: limits.gossipRpcBytes,
    maxOutboundBufferSize: limits.gossipBufferBytes,
    maxTopicBytesPerPeer: 16 * 1024,
    decodeRpcLimits: {
      maxSubscriptions: 16,
      maxMessages: 64,
      maxIhaveMessageIDs: 512,
      maxIwantMessageIDs: 512,
      maxIdontwantMessageIDs: 512,
      maxControlMessages: 64,
      maxPeerInfos: 0,
    },
    scoreParams: { IPColocationFactorWeight: guards.colocationWeight },
  });
  return (components: Parameters<typeof make>[0]): GossipSub => {
    const service = make(components);
    service.protocols = names.gossip;
    return service;
  };
}

function latin1(bytes: Uint8Array | undefined): string {
  return bytes === undefined ? "" : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString("latin1");
}

/** Admits only members, and no clones. Noise has already proved that the remote side holds the key of its peer id. */
function connectionRules({ members, tally, isClone }: PeerNodeDependencies, probes: PortProbes): ConnectionGater {
  const isNonMember = (peerId: PeerId) => members().peer(peerId.toString()) === undefined;
  const refuse = (peerId: PeerId) => {
    if (!isNonMember(peerId)) return false;
    tally.warn("unknown-peer", `${peerId} is not on the member list`);
    return true;
  };
  const refuseCloneToo = (peerId: PeerId, { remoteAddr }: MultiaddrConnection) =>
    refuse(peerId) || isClone(peerId, remoteAddr);
  const slots = new HandshakeSlots(members);
  return {
    denyInboundConnection: (connection) => {
      if (!slots.enter(connection)) return true;
      probes.watch(connection);
      return false;
    },
    denyInboundUpgradedConnection: (_peerId, connection) => {
      slots.leave(connection);
      return false;
    },
    denyDialPeer: isNonMember,
    denyDialMultiaddr: () => false,
    denyInboundEncryptedConnection: refuseCloneToo,
    denyOutboundEncryptedConnection: refuseCloneToo,
    // Addresses come from the member list only; those that peers advertise are not stored.
    filterMultiaddrForPeer: () => false,
  };
}
