/**
 * What must survive a crash, as key-value records.
 *
 * The store is a plain map from {@link recordKey} to record; a record whose `value` is null deletes its key. At start the
 * driver hands back every record that is left. Persisting means: on the disk (fsync), before anything of the same batch
 * is sent or done.
 */

import type { HoldOrder, StopOrder, StoredLease } from "./hold/hold-messages.ts";
import type { SnapshotPage } from "./messages.ts";
import type { DrainTerms } from "./move/move-state.ts";
import type { StateVersion } from "./state-version.ts";
import type { Ballot, Configuration, GuestId, HostId, KnownHost, Mode, Register, VoterId } from "./types.ts";

/** Who this host is to the voters. */
export interface Identity {
  readonly inc: number;
  /** Drawn anew with every incarnation: two machines with one identity differ in it. */
  readonly nonce: string;
  /** Kernel's boot id when this incarnation began. */
  readonly bootId: string;
  /** Grows by one with every start of the agent. */
  readonly life: number;
}

/** The host's own note that it owns a guest. */
export interface OwnedClaim {
  readonly inc: number;
  readonly epoch: number;
  readonly runId: string;
  /** Who granted it: a majority of voters, or this host itself alone. */
  readonly by: Mode;
  /** An operator suspended it, and it is not resumed without one. */
  readonly pausedByHand?: true;
  /** Its memory was saved under this very claim: the next start may go on from there. */
  readonly saved?: true;
  /** It was claimed with a copy that another host may have run past meanwhile: that copy must not be resumed. */
  readonly staleCopy?: true;
  /** It was started paused on other data than its last confirmed record describes, and stays paused until a majority has the new version. */
  readonly blocksResume?: true;
  /** In gossip mode: the claim that the voters had granted before, by its epoch. Their register names this host until it tells them otherwise. */
  readonly registered?: number;
}

/** A guest given up: already forgotten, still to be told to the voters. */
export interface ReleasedClaim {
  readonly inc: number;
  readonly epoch: number;
  readonly next?: HostId;
  /** For the next owner, in place of a run's name: the ticket of a move that is complete, or that the guest crashes. */
  readonly word?: string;
  /** Of the last state record made under the claim, which the voters may not have yet. */
  readonly version?: StateVersion;
  /** As in {@link OwnedClaim}. */
  readonly registered?: number;
}

/** Everything that is ever written to the store. */
export type DurableRecord =
  | { readonly kind: "identity"; readonly value: Identity }
  | { readonly kind: "config"; readonly value: Configuration }
  | { readonly kind: "owned"; readonly guest: GuestId; readonly value: OwnedClaim | null }
  | { readonly kind: "released"; readonly guest: GuestId; readonly value: ReleasedClaim | null }
  /** A guest found running that is to be claimed before it is touched: still so after a restart of the agent. */
  | { readonly kind: "adopting"; readonly guest: GuestId; readonly value: true | null }
  /** Names of guests that policy promised here until now, the last promised last: one that is not among them is new to Berth. */
  | { readonly kind: "promised"; readonly value: readonly GuestId[] }
  /** Drain state survives a restart: a drained host must not take guests because its agent was restarted. Releases up to 0.2.0 ignore `terms`. */
  | {
      readonly kind: "draining";
      readonly value: true | null;
      readonly terms?: DrainTerms;
      /** Until when (boot-time) the host would take back each guest that it has handed over. */
      readonly handedOver?: readonly (readonly [GuestId, number])[];
      /** The boot whose clock those moments are of. */
      readonly bootId?: string;
    }
  /** The guests that a cordoned host counts as its own. Not part of `draining`: releases up to 0.2.0 ignore this, but would evacuate for that. */
  | { readonly kind: "cordon"; readonly value: readonly GuestId[] | null }
  | { readonly kind: "holds"; readonly value: readonly HoldOrder[] }
  /** Releases up to 0.2.0 ignore it. */
  | { readonly kind: "stops"; readonly value: readonly StopOrder[] }
  | { readonly kind: "voter-holds"; readonly value: readonly StoredLease[] }
  /** Written once by the command that founds the voter (`berth init`), never by the machine: see `voter.ts`. */
  | { readonly kind: "voter-disk"; readonly value: { readonly voter: VoterId } }
  /** The configuration that this voter answers for; absent until it is activated. */
  | { readonly kind: "voter-active"; readonly value: { readonly cfg: number } }
  /** The configuration whose quarantine for a longer profile before it has been served. Releases up to 0.2.0 ignore it. */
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
  /** One page of a copy that is on its way in; deleted when it is activated. */
  | {
      readonly kind: "voter-page";
      readonly copy: string;
      readonly pageNumber: number;
      readonly value: SnapshotPage | null;
    };

/** The store's key of a record: one key, one latest value. */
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

/** Applies one record to a store held in memory (simulator, tests): put, or delete when the value is null. */
export function applyRecord(store: Map<string, DurableRecord>, record: DurableRecord): void {
  if (record.value === null) store.delete(recordKey(record));
  else store.set(recordKey(record), record);
}
