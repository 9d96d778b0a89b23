import type { HostId } from "@berth/claims";

/**
 * A policy for the whole fleet, signed by the fleet key. Any member may forward it. The higher number wins; at equal
 * numbers, the document for all hosts wins over the one for the canary.
 */
export interface PolicyDocument {
  readonly format: 1;
  readonly fleet: string;
  /** Grows by one with each push. */
  readonly number: number;
  /** The canary: if set, only this host applies it. */
  readonly first?: HostId;
  /** The main file within the bundle; null returns each host to its local policy. */
  readonly entry: string | null;
  /** Files by path relative to the policy directory, as JSON, gzip and base64. Empty without an entry. */
  readonly bundle: string;
  /** Hexadecimal sha-256 of entry and bundle. */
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

export type PolicyDocumentBody = Omit<PolicyDocument, "signature">;

export interface RolloutStatus {
  /** Number of the host's newest document, or 0, and whether that is for a canary. */
  readonly newest: number;
  readonly isFirst: boolean;
  /** A prefix of its signature, to distinguish documents with the same number. */
  readonly mark: string;
  /** Number of the applied document, or 0. */
  readonly inForce: number;
  /** Why the newest document for this host was not applied. */
  readonly refusal?: string;
}

export interface RolloutView {
  readonly newest?: Omit<PolicyDocument, "bundle" | "signature">;
  /** Includes this host. A missing host was never reached, or its release has no pushed policy. */
  readonly hosts: ReadonlyMap<HostId, RolloutStatus>;
}
