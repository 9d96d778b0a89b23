/** What the claimant keeps of one guest that it is claiming, releasing or repairing, and how such a try can end. */
import type { StateVersion } from "../state-version.ts";
import type { Ballot, ClaimValue, GuestId, HostId, VoterId } from "../types.ts";
import type { ResourceId } from "./resource-claims.ts";
import type { Unfenced } from "./unfenced.ts";

/** What is wanted of the register. */
export type Intent =
  /**
   * Own it. `evenIfReserved`: the 5 s for the host named by a hand-over are over (protocol, step 10). `leavesMissing`: an owner that
   * may still turn up after the start of the whole fleet keeps it for that time. `ticket`: the run's name, if the register vouches for the copy that came under it.
   */
  | {
      readonly kind: "claim";
      readonly evenIfReserved: boolean;
      readonly leavesMissing?: boolean;
      readonly ticket?: string;
      /** This host could not start the guest, so it takes it only with the copy that the ticket names. */
      readonly needsTicket?: boolean;
    }
  /**
   * Repeat the claim that is ours, to repair lagging voters and to find out if it is not. Ends when every voter has it, or,
   * chosen all the same, when one was given the time to answer. `runId`: the run as its owner has it, with the hosts that are still to be fenced.
   * `isUrgent`: it ends as soon as a majority has it.
   */
  | { readonly kind: "refresh"; readonly runId?: string; readonly isUrgent?: boolean }
  /** Give it up; the guest is already forgotten here (protocol, step 10). */
  | {
      readonly kind: "release";
      readonly epoch: number;
      readonly next?: HostId | undefined;
      readonly word?: string | undefined;
      readonly version?: StateVersion | undefined;
    };

/** What one claim wants of further registers (`resource-claims.ts`): hold a mark for a guest, or look at another guest that seems to hold some of them. */
export type SideIntent =
  | { readonly kind: "hold"; readonly leader: GuestId }
  | { readonly kind: "look"; readonly leader: GuestId };

/** One guest under way at the registers. */
export interface Proposal {
  readonly guest: GuestId;
  readonly intent: Intent | SideIntent;
  /** Marks that are taken together with it: all or none. */
  marks: readonly ResourceId[];
  /** `looking`: a mark's holder is looked at. `ready`: it may be written once all that belongs to it may. */
  phase: "preparing" | "looking" | "fencing" | "ready" | "accepting";
  readonly promises: VoterId[];
  readonly rejections: VoterId[];
  readonly accepts: VoterId[];
  /** Highest accepted value among the promises, and the voters that named it. */
  best: { readonly ballot: Ballot; readonly value: ClaimValue; readonly at: VoterId[] } | undefined;
  /** By voter that promised: which owner it named, and from when on (boot-time) it would fence it. */
  readonly owners: Map<VoterId, { readonly host: HostId; readonly inc: number; readonly fromMs: number }>;
  /** What is being written, from phase `fencing` on. */
  value: ClaimValue | undefined;
  /** Of a mark that another guest held: hosts that had that guest, and may still reach its disks. Undefined when they are too many. */
  leaves: readonly Unfenced[] | undefined;
}

/** How a try ended. */
export type Outcome = { readonly guest: GuestId; readonly intent: Intent["kind"] } & (Ended | Settled);

/** Follows `chosen` when the remaining voters have acknowledged an urgent refresh. */
interface Settled {
  readonly kind: "settled";
  readonly value: ClaimValue;
}

/** The ways to end. */
export type Ended =
  /** A majority accepted: the claim is this host's, or the release is told. */
  | {
      readonly kind: "chosen";
      readonly value: ClaimValue;
      /** Every voter of the set has acknowledged it; false when that is not known. */
      readonly everywhere: boolean;
    }
  /** The register says something else: a live owner, a reservation, or a claim that this host lost. */
  | {
      readonly kind: "elsewhere";
      readonly value: ClaimValue | undefined;
      readonly retryAtMs: number;
      /** Too few voters have it to say that the host named there owns the guest, or knows of it. */
      readonly isLeftOver?: true;
    }
  /** Rejected by a higher ballot, not enough answers, or too little lease left. */
  | { readonly kind: "failed"; readonly retryAtMs: number; readonly reason: string };
