import type { HostId, Message } from "@berth/claims";
import type { HostKey } from "./identity/host-key.ts";

/** An `observer` receives and pulls gossip; whatever else it sends is ignored. */
export type MemberRole = "voter" | "member" | "observer";

/** A fleet member. The member list is the only authorization: a host that is not on it cannot connect. */
export interface Member {
  readonly hostId: HostId;
  /** libp2p's peer id, which contains the host's Ed25519 public key. */
  readonly peerId: string;
  /** Multiaddrs without `/p2p`, such as `/ip4/192.0.2.7/tcp/7946`; empty for a host that only dials out. */
  readonly addresses: readonly string[];
  readonly role: MemberRole;
}

/** This host's view of another member. `/v1/snapshot` returns it unchanged, so its field names are fixed. */
export interface MemberStatus {
  readonly member: Member;
  /** `up`: seen within the timeout, and votes can be sent. `incompatible`: alive, but outdated or of another major. */
  readonly state: "up" | "down" | "incompatible";
  readonly stateAgeMs: number;
  /** Time since the last valid frame directly from the peer, if any. Stalls of this process are not counted. */
  readonly heardAgeMs?: number;
  /** Round-trip time of the last heartbeat, excluding the time until the peer echoed it. */
  readonly roundTripMs?: number;
  /** The features announced in the peer's hello. */
  readonly features: readonly string[];
  readonly queuedBytes: number;
  /** Time since the peer became suspect. It stays `up` until the direct and indirect probes time out. */
  readonly suspectedMs?: number;
  /** Hosts that reach the peer while this host does not. If there are any, the link has failed and not the peer. */
  readonly heardBy: readonly HostId[];
  /** Set if two machines use the peer's key (a cloned host): the accepted address, then the refused one. */
  readonly twins?: readonly [string, string];
  /** Set if the two hosts keep standby connections: the state of each address of the host that is dialed. */
  readonly paths?: readonly PathStatus[];
  /** Addresses with an MTU black hole: small packets get through and large packets do not. */
  readonly blackHoles?: readonly HostAddress[];
  /** The peer's IP addresses or names over which connections broke repeatedly. */
  readonly flapping?: readonly ConnectionBreaks[];
}

export interface HostAddress {
  readonly host: HostId;
  readonly address: string;
}

export interface PathStatus extends HostAddress {
  /** `lost`: the path worked before and has been down for several seconds. */
  readonly state: "up" | "down" | "lost";
}

export interface ConnectionBreaks {
  readonly address: string;
  readonly count: number;
  readonly withinMs: number;
}

export type MemberLiveness = Pick<MemberStatus, "member" | "state" | "twins"> & {
  /** Whether heartbeats arrive, as they also do from an outdated peer. */
  readonly isHeard: boolean;
  readonly silentMs: number;
};

export interface PeerUp {
  readonly kind: "up";
  readonly host: HostId;
  /** How long the peer was down. Absent when it comes up for the first time. */
  readonly downMs?: number;
  /** The connection stayed open while the peer was down, so nothing sent over it was lost. */
  readonly isSameLink: boolean;
  readonly features: readonly string[];
}

/** A peer has become unreachable. It may still be running its guests: only the expiry of its lease proves otherwise. */
export interface PeerDown {
  readonly kind: "down";
  readonly host: HostId;
  /** `silent`: timed out on an open connection. `closed`: disconnected. `removed`: no longer a member. */
  readonly reason: "silent" | "closed" | "removed";
  readonly heardAgeMs: number;
  readonly heardBy: readonly HostId[];
}

/** Whether a message was queued. Every drop is counted, and the protocol retransmits what it needs. */
export type SendOutcome =
  | { readonly kind: "queued" }
  | {
      readonly kind: "dropped";
      readonly reason:
        | "not-started"
        | "unknown-host"
        | "not-connected"
        | "oversize"
        | "backlog"
        /** The peer's release does not support this kind of message. */
        | "unsupported"
        | "not-entitled";
    };

/** Counter names, exported as the metrics `berth_peer_<name>_total` with underscores for dashes. */
export type PeerCounter =
  /** A connection refused by the member list, the private-network key or a connection limit. */
  | "refused"
  /** A connection refused because the host is not on the member list. Also counted as `refused`. */
  | "unknown-peer"
  /** A connection refused because the host at a member's address has a different key. Also counted as `refused`. */
  | "wrong-key"
  /** A second machine with the key of a reachable member. */
  | "cloned"
  | "wrong-fleet"
  | "oversize"
  | "malformed"
  /** A gossip batch or frame with a sequence number seen before, or from an earlier run of its origin. */
  | "replayed"
  /** A gossip entry that is not signed by its origin. */
  | "bad-proof"
  | "role-refused"
  /** Gossip or messages above a member's rate limit. */
  | "flooded"
  /** Frames dropped or a stream reset because the peer did not read. */
  | "slow-reader"
  | "suspected"
  | "expired"
  /** A link moved to a standby connection. */
  | "path-switched"
  | "incompatible"
  /** A peer was disconnected and redialed because a stream or subscription was missing. */
  | "guard-cut"
  | "gap-pulled"
  /** Missing batches that the origin no longer had; digests repair these. */
  | "gap-lost"
  | "joined"
  | "join-refused"
  | "discovered"
  | "dialled"
  | "dial-failed"
  | "received"
  | "sent"
  /** Requests of the first phase of a ballot that this host sent, counted once for each other voter. */
  | "prepares"
  | "published";

/** A log line. `code` is stable, `text` is not. Warnings are limited to one line per code, peer and second. */
export interface PeerLogLine {
  readonly level: "info" | "warning";
  readonly code: PeerCounter | "up" | "down" | "started" | "stopped" | "address-missing";
  readonly text: string;
  readonly host?: HostId;
}

export interface PeerNetworkInit {
  /** The fleet id, which is part of every protocol name: at most 64 letters, digits, dots, dashes and underscores. */
  readonly fleet: string;
  readonly self: HostId;
  readonly key: HostKey;
  /** The member list, which may include this host. */
  readonly members: readonly Member[];
  /** Multiaddrs to listen on, such as `/ip4/0.0.0.0/tcp/7946`. */
  readonly listen: readonly string[];
  /** T_fence of the fleet's profile. An unreachable peer is detected within half of it. */
  readonly fenceMs: number;
  readonly networkKey?: Uint8Array;
  /** Finds members' private addresses by multicast DNS. `missing`: only while some are unreachable. @default false */
  readonly mdns?: boolean | "missing" | { readonly port: number; readonly always?: boolean };
  readonly log?: (line: PeerLogLine) => void;
}

/**
 * The authenticated network between agents. Listeners see only messages with an authenticated sender and a valid
 * schema; each `on` method returns its unsubscribe function. Sending never blocks: what cannot be sent is dropped and
 * counted.
 */
export interface PeerNetwork {
  readonly self: HostId;
  readonly peerId: string;
  /** Listen addresses with the actual port; empty before `start`. */
  readonly addresses: readonly string[];
  /** @throws AgentError OPERATION_FAILED when no address can be bound. */
  start(): Promise<void>;
  /** A stopped network cannot be restarted. */
  stop(): Promise<void>;
  /** Sends a message to a peer. `host` must not be this host: the protocol driver delivers those messages itself. */
  send(host: HostId, message: Message): SendOutcome;
  /** An oversized `gossip-push` is split. Lost batches are pulled from their origin, so may arrive out of order. */
  broadcast(message: Message): SendOutcome;
  onMessage(listener: (from: HostId, message: Message) => void): () => void;
  onPeerUp(listener: (event: PeerUp) => void): () => void;
  onPeerDown(listener: (event: PeerDown) => void): () => void;
  members(): readonly MemberStatus[];
  /** A part of {@link members} that is cheap enough for every tick. */
  liveness(): readonly MemberLiveness[];
  /** Adapts heartbeats and failure detection to another profile. */
  setFenceMs(fenceMs: number): void;
  /** Replaces the member list and disconnects removed members immediately. */
  replaceMembers(members: readonly Member[]): void;
  /** Sets the current voters. Standby connections are kept between each voter and every other member. */
  setVoters(hosts: readonly HostId[]): void;
  /** Counts and logs an event from outside the network, such as a join request. */
  report(counter: PeerCounter, text: string, host?: HostId): void;
  /** Totals since `start`. */
  counters(): Readonly<Record<PeerCounter, number>>;
}
