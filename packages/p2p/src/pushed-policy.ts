import type { HostId } from "@berth/claims";

/**
 * A policy for the whole fleet, signed by the fleet key. Any member may forward it. The higher number wins; at equal
 * numbers, the document for all hosts wins over the one for the canary.
 */
export interface PolicyDocument {
  readonly format: 1;
  readonly fleet: string;
  readonly number: number;
  /** The canary: if set, only this host applies it. */
  readonly first?: HostId;
  /** The main file within the bundle; null returns each host to its local policy. */
  readonly entry: string | null;
  /** The files, keyed by path relative to the policy directory, as gzipped JSON in base64. Empty if `entry` is null. */
  readonly bundle: string;
  /** SHA-256 of `entry` and `bundle`, in hexadecimal. */
  readonly digest: string;
  /** Who pushed the policy. `at` is the time (RFC 3339), and `from` the host. */
  readonly by: string;
  readonly at: string;
  readonly from: HostId;
  /** The public key that signed the document, in base64. */
  readonly fleetKey: string;
  /** Signature over all other fields, in base64. */
  readonly signature: string;
}

export type PolicyDocumentBody = Omit<PolicyDocument, "signature">;

export interface RolloutStatus {
  /** Number of the host's newest document, or 0. `isFirst` is true if that document is for a canary. */
  readonly newest: number;
  readonly isFirst: boolean;
  /** A prefix of the newest document's signature, which distinguishes documents with the same number. */
  readonly mark: string;
  /** Number of the applied document, or 0. */
  readonly inForce: number;
  /** Why the newest document for this host was not applied. */
  readonly refusal?: string;
}

export interface RolloutView {
  readonly newest?: Omit<PolicyDocument, "bundle" | "signature">;
  /** Includes this host. A host is absent if it was never reached or its release lacks pushed policy. */
  readonly hosts: ReadonlyMap<HostId, RolloutStatus>;
}
