import type { HostId } from "@berth/claims";

/**
 * A policy for the whole fleet, signed by the fleet key. It proves itself, so any member may pass it on. Of two, the one with the higher
 * number counts; of one number, the one for all hosts before the one for the first.
 */
export interface PolicyDocument {
  /** Of this layout. */
  readonly format: 1;
  readonly fleet: string;
  /** Grows by one with each push. */
  readonly number: number;
  /** Only this host takes it, to try it. Absent: all do. */
  readonly first?: HostId;
  /** The policy file to begin with, within the bundle; null: each host reads its own files, as if nothing had ever been pushed. */
  readonly entry: string | null;
  /** Files by their path from the policy's folder on, as JSON, gzip and base64. Empty without an entry. */
  readonly bundle: string;
  /** Hexadecimal sha-256 of entry and bundle: equal policies have equal ones. */
  readonly digest: string;
  /** Who pushed it, when (RFC 3339), and on which host. */
  readonly by: string;
  readonly at: string;
  readonly from: HostId;
  /** Base64 of the key that signed. */
  readonly fleetKey: string;
  /** Over everything above; base64. */
  readonly signature: string;
}

/** What is signed. */
export type PolicyDocumentBody = Omit<PolicyDocument, "signature">;

/** What one host says of pushed policy. */
export interface RolloutStatus {
  /** The newest one that it has, and whether that is for one host only; 0 where it has none. */
  readonly newest: number;
  readonly isFirst: boolean;
  /** Tells two of one number apart: the beginning of its signature. */
  readonly mark: string;
  /** The one that it follows; 0 where it never followed any. */
  readonly inForce: number;
  /** Why it does not follow the newest one that is for it. */
  readonly refusal?: string;
}

/** What a host knows of pushed policy, for people. */
export interface RolloutView {
  readonly newest?: Omit<PolicyDocument, "bundle" | "signature">;
  /** By host, this one included. A host that is not here is of a release without pushed policy, or was never heard. */
  readonly hosts: ReadonlyMap<HostId, RolloutStatus>;
}
