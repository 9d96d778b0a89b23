import type { GuestId, HoldOrder, HostId, OperatorCommand, VoterId } from "@berth/claims";
import type { MemberDocument } from "./member-document.ts";
import type { SendOutcome } from "./peer-network.ts";
import type { PolicyDocument, PolicyStanding } from "./pushed-policy.ts";

/** What a host says of itself beside the protocol: for status, never for a decision about ownership. */
export interface HostFactsNotice {
  readonly release: string;
  /** Digest of the policy in force, hexadecimal; empty when none was ever good. */
  readonly policyDigest: string;
  /** Why the newest policy is not in force; absent when it is. */
  readonly policyProblem?: string;
  readonly configNumber: number;
  readonly profile: string;
  /** Why the promise is degraded on this host, such as a dead-man that is silent; empty when it is not. */
  readonly degraded: readonly string[];
  readonly cpus: number;
  readonly memoryKib: number;
  readonly hypervisors: readonly { readonly type: string; readonly reachable: boolean }[];
  /** The host's wall clock, ms; to show how far two clocks are apart, never to compare deadlines. */
  readonly wallClockMs: number;
  /** Peers that it hears now, and how long ago it heard each, ms: the who-hears-whom matrix. */
  readonly hears: readonly { readonly host: HostId; readonly up: boolean; readonly heardAgeMs?: number }[];
}

/** What a person should look at on a host. */
export interface HostTroubles {
  /** Of the host itself, a sentence each. */
  readonly host: readonly string[];
  /** Guests that it could not start. */
  readonly guests: readonly { readonly guest: GuestId; readonly why: string }[];
  /** Of the guests that it runs. */
  readonly pending?: readonly WaitingChange[];
  /** It has the fleet key. */
  readonly signs?: boolean;
  readonly ailing?: readonly HealthCondition[];
  /** Its guests for which no other host would have the memory. */
  readonly roomless?: { readonly guests: number; readonly largest: GuestId; readonly largestKib: number };
  /** Its guests are promised more memory than it has for them. */
  readonly overbooked?: { readonly promisedKib: number; readonly capacityKib: number };
}

/** A guest that does not stay up, is kept as it crashed, or is paused for its disk. */
export interface HealthCondition {
  readonly guest: GuestId;
  readonly condition: "crashing" | "crashed" | "io-error";
  readonly why: string;
}

/** The holds that a host knows to be in force, and whether its lease is as long as they say. */
export interface HoldReport {
  readonly orders: readonly Pick<HoldOrder, "subject" | "serial">[];
  readonly isSettled: boolean;
}

/** A change that a running guest takes at its next start only. */
export interface WaitingChange {
  readonly name: GuestId;
  readonly what: string;
  readonly why: string;
  readonly tag: string;
}

/** An entry of a host's journal, as it tells others. */
export interface ReportedEvent {
  /** In that journal; never used twice. */
  readonly id: number;
  /** Wall clock, ms: that of the host which tells it, or this host's own for what was heard. */
  readonly atMs: number;
  readonly level: "info" | "warning" | "alarm";
  readonly code: string;
  readonly text: string;
  readonly guest?: GuestId;
  readonly host?: HostId;
}

/** Where a host's store stands: its commits are counted from its founding, and never fall. */
export interface DiskMark {
  /** `RecordStore.diskId`. */
  readonly id: string;
  readonly commit: number;
}

/** What one host may ask of another on behalf of an operator: what only the owner of a claim can do, and what it does in order. */
export type OrderCommand = Extract<OperatorCommand, { readonly kind: "drain" | "undrain" | "release" | "retry" }>;

/** Characters of a notice as JSON: the definition of a guest with a hundred disks has a tenth of it. */
export const noticeTextMax = 512_000;

/** What agents tell each other beside the protocol's messages. Checked against a schema like those. */
export type AgentNotice =
  | { readonly kind: "facts"; readonly facts: HostFactsNotice }
  | ({ readonly kind: "troubles"; readonly disk: DiskMark } & HostTroubles)
  | ({ readonly kind: "holds" } & HoldReport)
  /** The receiver's store had come this far, and has just said less. */
  | { readonly kind: "set-back"; readonly disk: DiskMark }
  /** What happened on the sender's host; the clock is as it was when this was sent. */
  | { readonly kind: "journal"; readonly wallClockMs: number; readonly events: readonly ReportedEvent[] }
  /** Definition of a guest that stands on its owner only; travels with the claim's epoch, the highest wins. */
  | {
      readonly kind: "definition";
      readonly guest: GuestId;
      readonly uuid: string;
      readonly epoch: number;
      /** libvirt's inactive XML, security info included. */
      readonly xml: string;
    }
  | { readonly kind: "definition-want"; readonly guests: readonly GuestId[] }
  | { readonly kind: "members"; readonly document: MemberDocument }
  /** Where the sender's list stands: a host that has a newer one sends it. */
  | { readonly kind: "members-number"; readonly number: number }
  /** What the signed list should say of the sender: another disk is another voter, another network another address. */
  | { readonly kind: "self"; readonly disk: VoterId; readonly addresses: readonly string[] }
  /** An operator on the sender's host asks this. Answered with the same id; `operator` is who typed it, by the sender's word. */
  | { readonly kind: "order"; readonly id: string; readonly command: OrderCommand; readonly operator: string }
  /** The order is carried out from now on, or `refusal` says why not. */
  | { readonly kind: "order-answer"; readonly id: string; readonly refusal?: string }
  /** About a live move, answered with the same id. The schemas of the bodies are in `move/move-calls.ts`. */
  | { readonly kind: "move-call"; readonly id: string; readonly call: string; readonly body: unknown }
  | { readonly kind: "move-answer"; readonly id: string; readonly body: unknown; readonly refusal?: string }
  /** Where the sender stands with pushed policy: a host that has a newer one sends it. */
  | { readonly kind: "policy-standing"; readonly standing: PolicyStanding }
  | { readonly kind: "policy"; readonly document: PolicyDocument };

/**
 * Part of the peer network that carries notices. Direct streams, bulk priority; nothing waits. A big notice travels in parts and
 * arrives whole or not at all; above {@link noticeTextMax} it is refused. A peer of an older release does not get any.
 * Definitions and policy hold secrets and are neither sent to observers nor taken from them; observers give no orders and get none.
 */
export interface NoticeChannel {
  sendNotice(host: HostId, notice: AgentNotice): SendOutcome;
  /** To every member that is up, one stream each: seldom and small. */
  broadcastNotice(notice: AgentNotice): void;
  onNotice(listener: (from: HostId, notice: AgentNotice) => void): () => void;
}
