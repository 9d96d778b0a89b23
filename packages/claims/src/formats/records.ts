/**
 * The state that must survive a crash, as key-value records. They are stored as they are, so their field names are
 * fixed.
 *
 * The store maps {@link recordKey} to a record; a record whose `value` is null deletes its key. The `start` event
 * passes all remaining records back. A record is persisted (fsync) before any message or action of the same batch.
 */

import type { DrainTerms } from "../base/move-state.ts";
import type { StateVersion } from "../base/state-version.ts";
import type { Ballot, Configuration, GuestId, HostId, KnownHost, Mode, Register, VoterId } from "../base/types.ts";
import type { HoldOrder, StopOrder, StoredLease } from "./hold-messages.ts";
import type { SnapshotPage } from "./messages.ts";

export interface Identity {
  readonly inc: number;
  /** Random, and new with each incarnation. It distinguishes two machines that have the same identity. */
  readonly nonce: string;
  /** Kernel's boot id when this incarnation began. */
  readonly bootId: string;
  /** The number of the agent run. It grows by a random amount at each start (`rules.nextLife`). */
  readonly life: number;
}

/** `requested` and `withdrawn`: the register may or may not have the pin. */
export type PinState = "requested" | "chosen" | "withdrawn";

export interface StoredClaim {
  readonly inc: number;
  readonly epoch: number;
  readonly runId: string;
  /** Who granted the claim: a majority of voters (`quorum`), or this host alone (`gossip`). */
  readonly by: Mode;
  readonly pinState?: PinState;
  /** An operator suspended the guest, and only an operator resumes it. */
  readonly pausedByHand?: true;
  /** The id of a job that may have suspended the guest, and alone resumes it. Releases up to 0.4.0 ignore it. */
  readonly pausedByJob?: string;
  /** The guest's memory was saved under this claim, so the next start may restore it. */
  readonly saved?: true;
  /** A local copy predates the claim. It must not be resumed, since the guest may have run on another host since. */
  readonly staleCopy?: true;
  /**
   * The guest started on other data than its last confirmed record: it stays paused until a majority has the new one.
   */
  readonly blocksResume?: true;
  /** The guest has shut itself down and is to stay off, so its release writes a stop order. */
  readonly stoppedItself?: true;
  /** In gossip mode: the epoch of the voters' earlier claim. Their register names this host until it is released. */
  readonly registered?: number;
}

/** A claim that this host has already dropped locally, and whose release has yet to reach a majority. */
export interface StoredRelease {
  readonly inc: number;
  readonly epoch: number;
  readonly next?: HostId;
  /** The `runId` of the release, without the parts that it inherits from the register. */
  readonly word?: string;
  /** The version of the last state record written under the claim, which the voters may not have yet. */
  readonly version?: StateVersion;
  /** As in {@link StoredClaim}. */
  readonly stoppedItself?: true;
  /** As in {@link StoredClaim}. */
  readonly registered?: number;
}

/** Identifies the request with which this host returned its long lease before it powered off. */
export interface ReturnedLease extends Pick<Identity, "inc" | "nonce" | "life"> {
  readonly version: 1;
  readonly attempt: number;
}

export type StoredUnmanagedCopy = readonly [host: HostId, guest: GuestId, epoch: number];

export interface StoredDeletion {
  readonly guest: GuestId;
  /** `begun`: policy deletes the guest. `done`: it is off. `reused`: policy promises the name again. */
  readonly stage: "begun" | "done" | "reused";
  /** The serials of the orders that were given for the deleted guest. */
  readonly stop?: number;
  readonly hold?: number;
}

export type DurableRecord =
  | { readonly kind: "identity"; readonly value: Identity }
  | { readonly kind: "config"; readonly value: Configuration }
  | { readonly kind: "owned"; readonly guest: GuestId; readonly value: StoredClaim | null }
  | { readonly kind: "released"; readonly guest: GuestId; readonly value: StoredRelease | null }
  /** A running guest that must be claimed before anything is done to it, even after an agent restart. */
  | { readonly kind: "adopting"; readonly guest: GuestId; readonly value: true | null }
  /** The guests that policy has promised on this host, most recent last. Any other guest is new to Berth. */
  | { readonly kind: "promised"; readonly value: readonly GuestId[] }
  /** Oldest first. Releases up to 0.4.0 ignore this record. */
  | { readonly kind: "deletions"; readonly value: { readonly version: 1; readonly guests: readonly StoredDeletion[] } }
  /** Keeps a drained host from taking guests after an agent restart. Releases up to 0.2.0+500fbbe ignore `terms`. */
  | {
      readonly kind: "draining";
      readonly value: true | null;
      readonly terms?: DrainTerms;
      /** For each guest that the drain has handed over: until when (boot time) this host would take it back. */
      readonly handedOver?: readonly (readonly [GuestId, number])[];
      /** The boot to which the times in `handedOver` refer. */
      readonly bootId?: string;
    }
  /**
   * The guests that a cordoned host counts as its own. Separate from `draining`, because releases up to 0.2.0+500fbbe
   * ignore this record but would evacuate the host for that one.
   */
  | { readonly kind: "cordon"; readonly value: readonly GuestId[] | null }
  /**
   * The guests whose claims have ended on this host, each with the epoch of that claim. Releases up to 0.2.0+e1c7737
   * ignore this record.
   */
  | {
      readonly kind: "last-runs";
      readonly value: { readonly version: 1; readonly guests: readonly (readonly [GuestId, number])[] };
    }
  /**
   * The unclaimed domains that each other host last reported, with one entry for each machine that has used its name,
   * the latest last. Releases up to 0.3.0 ignore this record.
   */
  | {
      readonly kind: "domain-reports";
      readonly value: {
        readonly version: 1;
        readonly hosts: readonly (readonly [host: HostId, names: readonly GuestId[], machine?: string])[];
        /** Releases up to 0.4.0 drop it. */
        readonly unmanaged?: readonly StoredUnmanagedCopy[];
      };
    }
  /** The newest incarnation of each host whose pins `confirm-dead` has ended. Earlier releases ignore this record. */
  | {
      readonly kind: "ended-pins";
      readonly value: { readonly version: 1; readonly hosts: readonly (readonly [host: HostId, inc: number])[] };
    }
  /** `evicted`: the highest serial of an ended hold that no longer fits. Releases up to 0.2.0+e1c7737 ignore it. */
  | { readonly kind: "holds"; readonly value: readonly HoldOrder[]; readonly evicted?: number }
  /** Releases up to 0.2.0+500fbbe ignore this record, and those up to 0.2.0+e1c7737 ignore `olderLifts`. */
  | { readonly kind: "stops"; readonly value: readonly StopOrder[]; readonly olderLifts?: readonly StopOrder[] }
  /** Releases up to 0.2.0+e1c7737 ignore this record. */
  | { readonly kind: "returned-lease"; readonly value: ReturnedLease | null }
  | { readonly kind: "voter-holds"; readonly value: readonly StoredLease[] }
  /** Written once by the command that creates the voter, never by the state machine; see `voter.ts`. */
  | { readonly kind: "voter-disk"; readonly value: { readonly voter: VoterId } }
  /** The configuration that this voter serves; absent until the voter is activated. */
  | { readonly kind: "voter-active"; readonly value: { readonly cfg: number } }
  /** The configuration for which a longer profile's quarantine was served. Releases up to 0.2.0+500fbbe ignore it. */
  | { readonly kind: "voter-quarantine-served"; readonly value: { readonly cfg: number } }
  | { readonly kind: "voter-host"; readonly host: HostId; readonly value: KnownHost }
  | { readonly kind: "voter-register"; readonly guest: GuestId; readonly value: Register | null }
  | {
      readonly kind: "voter-next";
      readonly value: {
        readonly promised: Ballot;
        readonly acceptedBallot?: Ballot;
        readonly next?: Configuration;
      } | null;
    }
  | { readonly kind: "voter-sealed"; readonly value: Configuration | null }
  /** A staged page of an incoming copy of the voter state; deleted on activation. */
  | {
      readonly kind: "voter-page";
      readonly copy: string;
      readonly pageNumber: number;
      readonly value: SnapshotPage | null;
    };

/** The store keeps only the latest record for each key. */
export function recordKey(record: DurableRecord): string {
  switch (record.kind) {
    case "owned":
    case "released":
    case "adopting":
    case "voter-register":
      return `${record.kind}/${record.guest}`;
    case "voter-host":
      return `${record.kind}/${record.host}`;
    case "voter-page":
      return `${record.kind}/${record.copy}/${record.pageNumber}`;
    default:
      return record.kind;
  }
}

export function applyRecord(store: Map<string, DurableRecord>, record: DurableRecord): void {
  if (record.value === null) store.delete(recordKey(record));
  else store.set(recordKey(record), record);
}
