import type { Configuration, HostId, VoterId } from "@berth/claims";
import type { Member } from "./peer-network.ts";

/**
 * The role only sets eligibility: a `voter` may hold a vote, a `member` never does, an `observer` only reads.
 * The configuration in force decides who votes.
 */
export interface FleetMember extends Member {
  /** `RecordStore.diskId`, which is its identity as a voter. */
  readonly disk: VoterId;
  /** False for a witness. */
  readonly hypervisor: boolean;
}

export interface FleetKeyRotation {
  readonly from: string;
  readonly to: string;
  /** By `from`; base64. */
  readonly signature: string;
}

/** The member list, signed by the fleet key. A higher number replaces a lower one. */
export interface MemberDocument {
  readonly fleet: string;
  readonly number: number;
  /** Ed25519 public key of the fleet, base64 of its 32 bytes. A host pins it when it joins. */
  readonly fleetKey: string;
  /** Earlier fleet keys, oldest first, each signing its successor. */
  readonly rotations: readonly FleetKeyRotation[];
  readonly members: readonly FleetMember[];
  /** Hosts that an operator wants to vote. Absent: the recommended number of those whose role allows it. */
  readonly voters?: readonly HostId[];
  /** Over everything above; base64. */
  readonly signature: string;
}

export type MemberDocumentBody = Omit<MemberDocument, "signature">;

export interface JoinEndpoint {
  readonly listen: readonly string[];
  /** The addresses written into tokens. */
  readonly advertise: readonly string[];
}

/** A host's persisted membership: `<state_dir>/fleet.json` and the files beside it. */
export interface FleetHome {
  readonly stateDir: string;
  readonly fleet: string;
  readonly self: HostId;
  /** False for a witness. */
  readonly hypervisor: boolean;
  /** The configuration when this host joined; a newer one in the store wins. */
  readonly founding: Configuration;
  readonly members: MemberDocument;
  /** Addresses to listen on for peers. */
  readonly listen: readonly string[];
  /** If set, replaces this host's addresses in the member list. */
  readonly advertise?: readonly string[];
  /** Used only on a host with the fleet key, while tokens are open. */
  readonly join: JoinEndpoint;
}
