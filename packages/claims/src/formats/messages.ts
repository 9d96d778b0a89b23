/**
 * The messages between agents. Their field names are part of the wire format.
 *
 * A request names the fleet, the configuration number and the sender's agent run (`life`). A reply repeats the agent
 * run, so that replies to an earlier run can be dropped, and names its voter *disk*, so that a quorum is a set of
 * voters and never a count of messages. One PREPARE or ACCEPT carries many guests under one ballot, and one FENCE
 * covers all guests of a host, so a failover of a thousand guests takes only a few messages (`voter/`).
 */

import type {
  Ballot,
  ClaimValue,
  Configuration,
  GuestId,
  HostId,
  KnownHost,
  Register,
  VoterId,
} from "../base/types.ts";
import type { Collect, CollectReply } from "./collect-messages.ts";
import type { Hold, HoldReply, WithStops } from "./hold-messages.ts";

/** 96 results of at most 530 bytes, including their owners, stay below the 64 KiB message limit. */
export const guestsPerMessage = 96;
/** 80 signed entries of at most 750 bytes stay below the 64 KiB message limit. */
export const entriesPerMessage = 80;
/** Limit on a host's advertised placement keys, each up to 50 bytes. Peers assume that it matches no others. */
export const matchesMax = 1_024;

interface Addressed {
  readonly fleet: string;
  readonly cfg: number;
}

interface Request extends Addressed {
  /** The number of the requester's agent run, repeated in the reply. */
  readonly life: number;
}

interface Reply extends Request {
  readonly voter: VoterId;
}

/** A host that has stopped renewing its lease, as seen by one voter. */
export interface LateHost {
  readonly host: HostId;
  readonly inc: number;
  /** Time until this voter allows the host to be fenced; 0 if it already does. */
  readonly remainingMs: number;
}

/** RENEW: requests a lease for the sender's incarnation. */
export interface Renew extends Request {
  readonly kind: "renew";
  readonly inc: number;
  readonly nonce: string;
  readonly attempt: number;
}
export interface RenewReply extends Reply {
  readonly kind: "renew-reply";
  readonly inc: number;
  readonly attempt: number;
  readonly verdict:
    | { readonly kind: "ack" }
    /** This incarnation is fenced; `fenced` is the highest fenced one. */
    | { readonly kind: "fenced"; readonly fenced: number }
    /** Another machine is renewing with this host's identity. */
    | { readonly kind: "clone" }
    /** An older incarnation of the host may still have a lease from this voter. */
    | { readonly kind: "wait"; readonly remainingMs: number };
  /** Hosts that missed renewals: normally none, and at most {@link guestsPerMessage}. */
  readonly late: readonly LateHost[];
}

/** PREPARE: Paxos phase 1 for the registers of these guests. */
export interface Prepare extends Request {
  readonly kind: "prepare";
  readonly ballot: Ballot;
  readonly guests: readonly GuestId[];
}
export interface PrepareReply extends Reply {
  readonly kind: "prepare-reply";
  readonly ballot: Ballot;
  readonly results: readonly {
    readonly guest: GuestId;
    /** The higher ballot that the voter has already promised; absent on success. */
    readonly rejectedBy?: Ballot;
    readonly acceptedBallot?: Ballot;
    readonly value?: ClaimValue;
  }[];
  /** Lease of each owner named in `results` as this voter sees it. */
  readonly owners: readonly LateHost[];
}

/** FENCE: asks the voter to refuse this incarnation permanently. */
export interface Fence extends Request {
  readonly kind: "fence";
  readonly host: HostId;
  readonly inc: number;
  /** Set only by `confirm-dead`: the operator who confirms that the host is off. The voter audits it. */
  readonly confirmedBy?: string;
}
export interface FenceReply extends Reply {
  readonly kind: "fence-reply";
  readonly host: HostId;
  readonly inc: number;
  readonly verdict:
    | { readonly kind: "ack" }
    /** The lease is still valid, or the voter is in quarantine or hold-down. Retry after `remainingMs`. */
    | { readonly kind: "live"; readonly remainingMs: number };
}

/** ACCEPT: Paxos phase 2, which writes these values under the ballot. */
export interface Accept extends Request {
  readonly kind: "accept";
  readonly ballot: Ballot;
  readonly values: readonly { readonly guest: GuestId; readonly value: ClaimValue }[];
}
export interface AcceptReply extends Reply {
  readonly kind: "accept-reply";
  readonly ballot: Ballot;
  readonly results: readonly { readonly guest: GuestId; readonly rejectedBy?: Ballot; readonly fenced?: boolean }[];
}

/** Proposes the next configuration in a Paxos register at the old voters (protocol, step 11). */
export interface ProposeConfig extends Request {
  readonly kind: "propose-config";
  readonly phase: "prepare" | "accept";
  readonly ballot: Ballot;
  /** Absent in phase `prepare`. */
  readonly next?: Configuration;
}
export interface ProposeConfigReply extends Reply {
  readonly kind: "propose-config-reply";
  readonly phase: "prepare" | "accept";
  readonly ballot: Ballot;
  readonly rejectedBy?: Ballot;
  readonly acceptedBallot?: Ballot;
  readonly next?: Configuration;
}
/** SEAL: the voter stops granting leases, claims and fences (protocol, step 11). Sent only once `next` is chosen. */
export interface Seal extends Request {
  readonly kind: "seal";
  readonly next: Configuration;
}
export interface SealReply extends Reply, WithStops {
  readonly kind: "seal-reply";
  readonly sealed: boolean;
}
/** Requests one page of a voter's registers and hosts for a voter change (protocol, step 11). */
export interface Snapshot extends Request {
  readonly kind: "snapshot";
  /** Key to start after; empty for the first page. */
  readonly cursor: string;
}
export interface SnapshotReply extends Reply {
  readonly kind: "snapshot-reply";
  readonly cursor: string;
  readonly page: SnapshotPage;
  /** Cursor of the next page; absent after the last. */
  readonly nextCursor?: string;
}
export interface SnapshotPage {
  readonly hosts: readonly { readonly host: HostId; readonly known: KnownHost }[];
  readonly registers: readonly { readonly guest: GuestId; readonly register: Register }[];
}
/** Writes one page of the merged state durably to a voter of the new set (protocol, step 11). */
export interface Install extends Request {
  readonly kind: "install";
  readonly next: Configuration;
  /** Identifies the copy that the page belongs to. A voter activates only when it has all pages of one copy. */
  readonly copy: string;
  readonly pageNumber: number;
  readonly pageCount: number;
  readonly page: SnapshotPage;
}
/** Confirms that the page is durable. */
export interface InstallReply extends Reply {
  readonly kind: "install-reply";
  readonly copy: string;
  readonly pageNumber: number;
}
/** Makes a voter that has all pages of the copy serve the new configuration (protocol, step 11). */
export interface Activate extends Request, WithStops {
  readonly kind: "activate";
  readonly next: Configuration;
  readonly copy: string;
  readonly pageCount: number;
}
export interface ActivateReply extends Reply {
  readonly kind: "activate-reply";
  readonly copy: string;
  readonly active: boolean;
}
/** Sent to a member whose configuration is outdated. `sealed` is true if the sender is a sealed old voter. */
export interface ConfigNotice extends Addressed {
  readonly kind: "config-notice";
  readonly config: Configuration;
  readonly sealed: boolean;
}

/** A voter's announcement of the hosts whose leases it extends, although their renewals do not arrive. */
export interface Extending extends Addressed {
  readonly kind: "extending";
  /** Here `remainingMs` is the time for which the extension still counts as recent. */
  readonly hosts: readonly LateHost[];
  /** Those of the hosts whose standby makes the requests. Absent if there are none. */
  readonly standbys?: readonly HostId[] | undefined;
}

/** A host's advert about itself. */
export interface HostAdvert {
  readonly kind: "host";
  readonly inc: number;
  /** Relative share of guests. @default 1 */
  readonly weight: number;
  readonly memoryFreeKib: number;
  /** The number of guests that the host owns or is claiming. */
  readonly load: number;
  readonly draining: boolean;
  /** False for a witness. */
  readonly hypervisor: boolean;
  /** The placement keys that the host matches. */
  readonly matches: readonly string[];
  readonly leased: boolean;
}
/** A host's advert about a guest that it owns or that is active on it, whether promised or not. */
export interface GuestAdvert {
  readonly kind: "guest";
  readonly guest: GuestId;
  readonly uuid: string;
  readonly promised: boolean;
  readonly mode: "quorum" | "gossip";
  /** The owner as far as the advertising host knows; null if the guest is released or was never claimed. */
  readonly owner: HostId | null;
  readonly inc: number;
  readonly epoch: number;
  readonly runId: string;
  readonly startedAtMs: number;
  readonly state: "running" | "paused" | "off";
  readonly classMatch: boolean;
  readonly next?: HostId;
}
/** One signed gossip entry. For each origin and key, the highest (`life`, `seq`) wins. */
export interface GossipEntry {
  readonly origin: HostId;
  readonly life: number;
  readonly seq: number;
  readonly key: string;
  /** `null` withdraws the key. */
  readonly body: HostAdvert | GuestAdvert | null;
  /** The origin's signature. The agent creates and verifies it; this package only passes it on. */
  readonly proof?: string;
}

/** Returns the gossip key of a guest's advert. */
export function guestKey(guest: GuestId): string {
  return `guest/${guest}`;
}

export interface GossipPush extends Addressed {
  readonly kind: "gossip-push";
  readonly entries: readonly GossipEntry[];
}
export interface GossipDigest extends Addressed {
  readonly kind: "gossip-digest";
  readonly digests: readonly number[];
}
/** The sender's entries in the buckets that differ. The receiver pushes newer entries and requests missing ones. */
export interface GossipSummary extends Addressed {
  readonly kind: "gossip-summary";
  readonly buckets: readonly number[];
  readonly have: readonly {
    readonly origin: HostId;
    readonly key: string;
    readonly life: number;
    readonly seq: number;
  }[];
}
export interface GossipWant extends Addressed {
  readonly kind: "gossip-want";
  readonly want: readonly { readonly origin: HostId; readonly key: string }[];
}

export type VoterRequest =
  | Renew
  | Hold
  | Prepare
  | Fence
  | Accept
  | ProposeConfig
  | Seal
  | Snapshot
  | Install
  | Activate;
export type VoterReply =
  | RenewReply
  | HoldReply
  | PrepareReply
  | FenceReply
  | AcceptReply
  | ProposeConfigReply
  | SealReply
  | SnapshotReply
  | InstallReply
  | ActivateReply;
export type GossipMessage = GossipPush | GossipDigest | GossipSummary | GossipWant;
export type Message = VoterRequest | VoterReply | ConfigNotice | Extending | Collect | CollectReply | GossipMessage;

/** Returns a key that a PREPARE or an ACCEPT shares with its retransmissions, or undefined for any other message. */
export function requestKey(from: HostId, message: Message): string | undefined {
  if (message.kind !== "prepare" && message.kind !== "accept") return undefined;
  const names = message.kind === "prepare" ? message.guests : message.values.map(({ guest }) => guest);
  return JSON.stringify([from, message.kind, message.cfg, message.ballot, names]);
}
