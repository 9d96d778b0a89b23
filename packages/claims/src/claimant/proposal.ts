import type { DiskRequest } from "../base/disk-request.ts";
import type { StateVersion } from "../base/state-version.ts";
import type { Ballot, GuestId, HostId, VoterId } from "../base/types.ts";
import type { StopOrder } from "../formats/hold-messages.ts";
import type { RegisterValue } from "../formats/registers.ts";
import type { Run, Unfenced } from "../formats/run-id.ts";
import type { ResourceId } from "./resource-claims.ts";

export type Intent =
  /**
   * Claims the guest. `evenIfReserved`: the 5 s reserved for the host named in a release are over (protocol, step 10).
   * `leavesMissing`: after a fleet-wide start, an owner that may still come up keeps the guest for now. `ticket`:
   * becomes the run's name if the register confirms the migrated copy with that ticket.
   */
  | {
      readonly kind: "claim";
      readonly evenIfReserved: boolean;
      readonly leavesMissing?: boolean;
      /** The guest was planned as one without an owner, because this host knows of no claim. */
      readonly knowsNoOwner?: boolean;
      readonly ticket?: string;
      /** This host cannot boot the guest, so it claims it only with the migrated copy that the ticket names. */
      readonly needsTicket?: boolean;
      /** The state record that this host would start the guest from. @default any record will do */
      readonly heldRecord?: StateVersion | undefined;
    }
  /**
   * Rewrites this host's claim, to repair lagging voters and to detect a lost claim. Ends when every voter has it, or
   * when a majority has it and the others have had time to reply. `run`: the owner's current run, including the
   * hosts that are still to be fenced. `isUrgent`: ends as soon as a majority has it. `precedesStart`: the guest is
   * off and waits for the result. `disk`: a further disk whose register is to be taken.
   */
  | {
      readonly kind: "refresh";
      readonly run?: Run;
      readonly isUrgent?: boolean;
      readonly precedesStart?: boolean;
      readonly disk?: DiskRequest;
    }
  /** Releases a claim that this host has already dropped locally (protocol, step 10). */
  | {
      readonly kind: "release";
      readonly epoch: number;
      readonly next?: HostId | undefined;
      readonly handover?: Run | undefined;
      readonly version?: StateVersion | undefined;
      readonly stoppedItself?: true | undefined;
    }
  /** Writes a stop or its end, and leaves the rest of the register as it is, whoever owns the guest. */
  | { readonly kind: "stop"; readonly order: StopOrder };

/**
 * A proposal made on behalf of the claim of `leader` (`resource-claims.ts`). `hold` takes a resource claim, and `look`
 * reads the register of another guest that appears to hold the resource.
 */
export type SideIntent =
  | { readonly kind: "hold"; readonly leader: GuestId }
  | { readonly kind: "look"; readonly leader: GuestId };

export interface Proposal {
  readonly guest: GuestId;
  readonly intent: Intent | SideIntent;
  /** The resource claims that are taken together with the guest: all or none. */
  resources: readonly ResourceId[];
  /** `looking`: the register of the resource's holder is being read. `ready`: waits for the rest of its group. */
  phase: "preparing" | "looking" | "fencing" | "ready" | "accepting";
  readonly promises: VoterId[];
  readonly rejections: VoterId[];
  readonly accepts: VoterId[];
  /** The highest accepted value among the promises, and the voters that returned it. */
  best:
    | {
        readonly ballot: Ballot;
        readonly value: RegisterValue;
        readonly at: VoterId[];
      }
    | undefined;
  /** For each voter that promised: the owner that it returned, and from when (boot time) it would fence that owner. */
  readonly owners: Map<VoterId, { readonly host: HostId; readonly inc: number; readonly fromMs: number }>;
  /** A voter has refused the value itself, so a higher ballot would not help. */
  isRefused?: true;
  /** The value to write, from phase `fencing` on. */
  value: RegisterValue | undefined;
  /**
   * For a resource that another guest held: that guest's former hosts, which may still reach the disks. Undefined if
   * there are too many.
   */
  inheritedUnfenced: readonly Unfenced[] | undefined;
  /** For a UUID that a guest of another name has held: the state record that this guest's register names. */
  inheritedVersion: StateVersion | undefined;
  /** For a resource that another guest holds: that guest's claim, which states its host's guard. */
  holderClaim?: RegisterValue | undefined;
  /** For a refresh with a disk request: the disk's register, if another guest holds it. */
  diskHolder?: RegisterValue | undefined;
}

export interface DiskOutcome {
  readonly request: DiskRequest;
  /** The disk's register now names the guest. */
  readonly isChosen: boolean;
  readonly holder: RegisterValue | undefined;
}

export function diskRequestOf(intent: Intent | SideIntent | undefined): DiskRequest | undefined {
  return intent?.kind === "refresh" ? intent.disk : undefined;
}

export type Outcome = { readonly guest: GuestId; readonly intent: Intent["kind"]; readonly disk?: DiskOutcome } & (
  | Ended
  | Settled
);

/** Follows `chosen` when the remaining voters have acknowledged an urgent refresh. */
interface Settled {
  readonly kind: "settled";
  readonly value: RegisterValue;
}

export type Ended =
  /** A majority accepted the claim or the release. */
  | {
      readonly kind: "chosen";
      readonly value: RegisterValue;
      readonly everywhere: boolean;
    }
  /** The register shows a live owner, a reservation for another host, or that this host lost its claim. */
  | {
      readonly kind: "elsewhere";
      readonly value: RegisterValue | undefined;
      readonly retryAtMs: number;
      /** Only a minority has the value, so the host that it names may not own the guest or know of the claim. */
      readonly isLeftOver?: true;
      /** The value names a newer state record than the claim's `heldRecord`. */
      readonly lacksRecord?: true;
    }
  /** A higher ballot exists, too few voters replied, or too little of the lease is left. */
  | {
      readonly kind: "failed";
      readonly retryAtMs: number;
      readonly reason: string;
      /** A claim that a read has found at a minority and cannot complete, because the voters have fenced its owner. */
      readonly found?: RegisterValue;
    };
