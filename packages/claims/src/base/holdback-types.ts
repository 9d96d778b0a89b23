/** The dead-man holds back the writes that a stopped guest has left in the kernel (protocol, step 28). */

import type { GuestId, ProcessIdentity } from "./types.ts";

/** A TCP port of a storage server. Stored in the dead-man's heartbeat, like the types that contain it. */
export interface StoragePath {
  readonly address: string;
  readonly port: number;
  /** The client's socket is bound to a network interface. @default false */
  readonly isBound?: true;
}

export interface BlockOutcome {
  /** The paths that were found open before anything was changed. */
  readonly missing: readonly StoragePath[];
  /** Why a path may still be open. Absent if all were found blocked at the end. */
  readonly problem?: string;
}

export interface HeldGuest {
  readonly guest: GuestId;
  readonly paths: readonly StoragePath[];
  /** `leaked`: a path was open after the guest had counted as stopped, so a write may have reached the storage. */
  readonly state: "pending" | "held" | "leaked";
}

/** A guest with a process on this host that is not on the dead-man's list, such as a pinned one. */
export interface UnlistedGuest {
  readonly guest: GuestId;
  readonly paths: readonly StoragePath[];
}

/** What a restarted dead-man and the agent need to know. Stored in the dead-man's heartbeat. */
export interface HoldbackState {
  /** The incarnation that owned the guests. */
  readonly inc: number;
  /** Empty once the blocks are removed. */
  readonly guests: readonly HeldGuest[];
  /** The unlisted guests that are frozen because they use a blocked path. */
  readonly bystanders: readonly { readonly guest: GuestId; readonly process: ProcessIdentity }[];
  /** The unlisted guests that use no blocked path, and that a reset would therefore interrupt. */
  readonly working: readonly GuestId[];
  /** The incarnation has ended, so the writes must never be sent. */
  readonly isFenced: boolean;
}

export type HoldbackAction =
  /** With `isNew`, also discards the packets that were queued before the block. */
  | { readonly kind: "block-paths"; readonly paths: readonly StoragePath[]; readonly isNew: boolean }
  | { readonly kind: "unblock-paths"; readonly paths: readonly StoragePath[] }
  | { readonly kind: "find-unlisted" };

export type HoldbackEvent =
  | { readonly kind: "paths-blocked"; readonly outcome: BlockOutcome }
  | { readonly kind: "paths-unblocked"; readonly problem: string | undefined }
  | { readonly kind: "unlisted-found"; readonly guests: readonly UnlistedGuest[] };
