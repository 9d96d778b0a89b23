import type { Configuration, HostId, VoterId } from "@berth/claims";
import type { Member } from "./peer-network.ts";

/** The role `voter` only makes a host eligible. The voter configuration in force decides who votes. */
export interface FleetMember extends Member {
  /** The host's `RecordStore.diskId`, which is its identity as a voter. */
  readonly disk: VoterId;
  /** False for a witness. */
  readonly hypervisor: boolean;
}

export interface FleetKeyRotation {
  readonly from: string;
  readonly to: string;
  /** Signature by the key `from`, in base64. */
  readonly signature: string;
}

/** Signed by the fleet key. A higher number replaces a lower one. Stored and sent, so its field names are fixed. */
export interface MemberDocument {
  readonly fleet: string;
  readonly number: number;
  /** Ed25519 public key of the fleet, base64 of its 32 bytes. A host pins it when it joins. */
  readonly fleetKey: string;
  /** Earlier fleet keys, oldest first, each signing its successor. */
  readonly rotations: readonly FleetKeyRotation[];
  readonly members: readonly FleetMember[];
  /** Hosts that an operator chose as voters. If absent, the recommended number is chosen from the eligible members. */
  readonly voters?: readonly HostId[];
  /** Signature over all other fields, in base64. */
  readonly signature: string;
}

export type MemberDocumentBody = Omit<MemberDocument, "signature">;

export interface JoinEndpoint {
  readonly listen: readonly string[];
  /** The addresses written into join tokens. */
  readonly advertise: readonly string[];
}

/** A host's persisted membership: `<state_dir>/fleet.json` and the files beside it. */
export interface FleetHome {
  readonly stateDir: string;
  readonly fleet: string;
  readonly self: HostId;
  /** False for a witness. */
  readonly hypervisor: boolean;
  /** The voter configuration at the time this host joined. A newer configuration in the store takes precedence. */
  readonly founding: Configuration;
  readonly members: MemberDocument;
  readonly listen: readonly string[];
  /** If set, replaces this host's addresses in the member list. */
  readonly advertise?: readonly string[];
  /** The join listener. It runs only on a host with the fleet key, while join tokens are outstanding. */
  readonly join: JoinEndpoint;
}
