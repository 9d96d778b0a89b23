/** Messages outside the ownership protocol. Kinds and field names are the wire format and cannot be renamed. */

import type {
  GuestId,
  HoldOrder,
  HostId,
  OperatorCommand,
  StartObstacle,
  StateVersion,
  StoreReport,
  StoreStamp,
  VoterId,
} from "@berth/claims";
import type { LocalState } from "@berth/records/local-states";
import type { StateRecord } from "@berth/records/state-record";
import type { MemberDocument } from "./member-document.ts";
import type { SendOutcome } from "./peer-network.ts";
import type { PolicyDocument, RolloutStatus } from "./pushed-policy.ts";

/** A host's facts. They are used for status output only, never for a decision about ownership. */
export interface HostFactsNotice {
  readonly release: string;
  /** Digest of the policy in force, in hexadecimal. Empty if no valid policy was ever loaded. */
  readonly policyDigest: string;
  /** Why the newest policy is not in force. */
  readonly policyProblem?: string;
  readonly configNumber: number;
  readonly profile: string;
  /** Why guarantees are weakened on this host, such as an unresponsive dead-man. */
  readonly degraded: readonly string[];
  readonly cpus: number;
  readonly memoryKib: number;
  readonly hypervisors: readonly { readonly type: string; readonly reachable: boolean }[];
  /** The sender's wall clock. It is used to show clock skew, never to compare deadlines. */
  readonly wallClockMs: number;
  /** The sender's row of the reachability matrix. `heardAgeMs` is the time since the last frame from that host. */
  readonly hears: readonly { readonly host: HostId; readonly up: boolean; readonly heardAgeMs?: number }[];
}

export interface WatchdogReport {
  readonly state: "fed" | "stopped" | "failed" | "absent";
  /** Absent where the kernel does not report it. */
  readonly timeoutMs?: number;
}

export interface HostHealth {
  readonly host: readonly string[];
  readonly guests: readonly { readonly guest: GuestId; readonly why: string }[];
  readonly pending?: readonly DeferredChange[];
  readonly signs?: boolean;
  readonly ailing?: readonly HealthCondition[];
  /** Guests for which no other host has enough free memory: their number, and the largest of them. */
  readonly roomless?: { readonly guests: number; readonly largest: GuestId; readonly largestKib: number };
  readonly overbooked?: { readonly promisedKib: number; readonly capacityKib: number };
}

/** A guest that is in a crash loop, is preserved after a crash, or is paused on an I/O error. */
export interface HealthCondition {
  readonly guest: GuestId;
  readonly condition: "crashing" | "crashed" | "io-error";
  readonly why: string;
}

export interface GuestNetworkReport {
  readonly guest: GuestId;
  readonly addresses: readonly string[];
  /** Set if the guest's bridge has no working uplink. Names the bridge and its NICs. */
  readonly deadUplink?: string;
}

export interface FailedPromise {
  /** The promise's name, prefixed with its kind, such as `network/default`. */
  readonly name: string;
  readonly outcome: "failed" | "denied";
  readonly reason: string;
}

/** A host's own replica of one of a guest's mirrored resources. For status output only. */
export interface ReplicaReport {
  readonly guest: GuestId;
  readonly resource: string;
  /** `unknown`: the state cannot be read, and `summary` says why. */
  readonly role: "primary" | "secondary" | "unknown";
  /** Whether the replicas are connected and both up to date. */
  readonly isInSync: boolean;
  readonly summary: string;
  readonly resyncPercent?: number;
  /** Why Berth leaves the resource to its operator. */
  readonly unmanaged?: string;
}

/** The holds in force on a host, and whether its lease has been extended to match them. */
export interface HoldReport {
  readonly orders: readonly Pick<HoldOrder, "subject" | "serial">[];
  readonly isSettled: boolean;
}

/** A change that takes effect at a running guest's next start. */
export interface DeferredChange {
  readonly name: GuestId;
  readonly what: string;
  readonly why: string;
  readonly tag: string;
}

/** Tag of a {@link DeferredChange} that needs a policy update instead of a restart. Its `why` is the remedy. */
export const driftTag = "policy drift";

export interface ReportedEvent {
  /** Unique within the sender's event log. */
  readonly id: number;
  /** Wall-clock time: by the sender's clock on the wire, and by the receiver's once the event is stored. */
  readonly atMs: number;
  readonly level: "info" | "warning" | "alarm";
  readonly code: string;
  readonly text: string;
  readonly guest?: GuestId;
  readonly host?: HostId;
}

/** A store and its commit index, which never decreases. */
export interface StorePosition {
  /** The store's `RecordStore.diskId`. */
  readonly id: string;
  readonly commit: number;
}

/** Operator commands that only the owner of a claim can execute, and that are therefore forwarded to it. */
export type RemoteCommand =
  | Extract<OperatorCommand, { readonly kind: "cordon" | "uncordon" | "drain" | "undrain" | "release" | "retry" }>
  | RebootCommand;

export interface RebootCommand {
  readonly kind: "reboot";
  readonly guest: string;
  readonly force: boolean;
}

/** Size limit of a notice, in characters of JSON. The definition of a guest with 100 disks takes a tenth of it. */
export const maxNoticeLength = 512_000;

export type AgentNotice =
  | { readonly kind: "facts"; readonly facts: HostFactsNotice }
  | ({ readonly kind: "troubles"; readonly disk: StorePosition } & HostHealth)
  | ({ readonly kind: "watchdog" } & WatchdogReport)
  /** Guests whose state the sender's hypervisor cannot determine. Adverts cannot express that state. */
  | { readonly kind: "unknown-guests"; readonly guests: readonly { readonly guest: string; readonly why: string }[] }
  | { readonly kind: "local-states"; readonly version: 1; readonly guests: readonly LocalState[] }
  /** What each of the sender's notification receivers has been told, as counters that only grow. */
  | {
      readonly kind: "notified";
      readonly version: 1;
      /** When the sender's agent started, by its wall clock. It only ranks the senders. */
      readonly startedMs: number;
      readonly receivers: readonly { readonly id: string; readonly marks: readonly (readonly [string, number])[] }[];
    }
  | { readonly kind: "guest-networks"; readonly guests: readonly GuestNetworkReport[] }
  | { readonly kind: "failed-promises"; readonly promises: readonly FailedPromise[] }
  /** Guests that policy allows on the sender, but that the sender could not start. */
  | { readonly kind: "readiness"; readonly obstacles: readonly StartObstacle[] }
  /** The results of the sender's storage probes, and its guests that have lost their store. */
  | {
      readonly kind: "stores";
      readonly stores: readonly StoreReport[];
      readonly stamp?: StoreStamp;
      readonly guests: readonly { readonly guest: GuestId; readonly why: string }[];
    }
  | { readonly kind: "replication"; readonly replicas: readonly ReplicaReport[] }
  | ({ readonly kind: "holds" } & HoldReport)
  /** The receiver's store was rolled back: it once reached position `disk`, and has just reported an earlier one. */
  | { readonly kind: "set-back"; readonly disk: StorePosition }
  /** Entries of the sender's event log. `wallClockMs` is read when the notice is sent. */
  | { readonly kind: "journal"; readonly wallClockMs: number; readonly events: readonly ReportedEvent[] }
  /** The definition of a guest that is defined on its owner only. The definition with the highest claim epoch wins. */
  | {
      readonly kind: "definition";
      readonly guest: GuestId;
      readonly uuid: string;
      readonly epoch: number;
      /** libvirt's inactive XML, security info included. */
      readonly xml: string;
    }
  | { readonly kind: "definition-want"; readonly guests: readonly GuestId[] }
  | { readonly kind: "state-record"; readonly record: StateRecord }
  /** Requests the state records of these guests, if they are newer than `held`. */
  | {
      readonly kind: "state-want";
      readonly guests: readonly { readonly guest: GuestId; readonly held?: StateVersion }[];
    }
  /** The digests of the sender's state records. Without them, the notice asks for those of the receiver. */
  | { readonly kind: "state-digests"; readonly version: 1; readonly digests?: readonly number[] }
  /** A fence device has powered off this incarnation of the host, so no other agent needs to do so. */
  | { readonly kind: "powered-off"; readonly host: HostId; readonly inc: number }
  | { readonly kind: "members"; readonly document: MemberDocument }
  /** The version of the sender's member list. A receiver with a newer list responds with that list. */
  | { readonly kind: "members-number"; readonly number: number }
  /** Requests an update of the sender's entry in the member list. A new `disk` makes the sender a different voter. */
  | { readonly kind: "self"; readonly disk: VoterId; readonly addresses: readonly string[] }
  /** A remote command. `operator` is the user name as reported by the sender. */
  | { readonly kind: "order"; readonly id: string; readonly command: RemoteCommand; readonly operator: string }
  /** The response to a remote command. Without `refusal` the command was accepted, though it may not have finished. */
  | { readonly kind: "order-answer"; readonly id: string; readonly refusal?: string }
  /** A live migration request. The agent's `migration/calls.ts` has the schemas of the bodies. */
  | { readonly kind: "move-call"; readonly id: string; readonly call: string; readonly body: unknown }
  | { readonly kind: "move-answer"; readonly id: string; readonly body: unknown; readonly refusal?: string }
  /** A console request. The agent's `console/console-calls.ts` has the schemas of the bodies. */
  | {
      readonly kind: "console-call";
      readonly id: string;
      readonly call: "open" | "read" | "write" | "close";
      readonly body: unknown;
    }
  | {
      readonly kind: "console-answer";
      readonly id: string;
      readonly body: unknown;
      readonly failure?: { readonly code: string; readonly message: string; readonly remedy?: string };
    }
  /** The sender's rollout status. A receiver with a newer pushed policy responds with that policy. */
  | { readonly kind: "policy-standing"; readonly standing: RolloutStatus }
  /** A part of the JSON of a policy that is too large for one notice. `mark` is its signature. */
  | {
      readonly kind: "policy-part";
      readonly version: 1;
      readonly mark: string;
      readonly offset: number;
      readonly total: number;
      readonly text: string;
    }
  | { readonly kind: "policy-part-want"; readonly version: 1; readonly mark: string; readonly offset: number }
  | { readonly kind: "policy"; readonly document: PolicyDocument };

/**
 * Notices go over direct streams at bulk priority, and sending never blocks. A large one is split into chunks and
 * arrives whole or not at all; above {@link maxNoticeLength} it is dropped. A peer gets only the kinds that its release
 * supports. Observers neither send nor receive remote commands, or definitions and policy, which contain secrets.
 */
export interface NoticeChannel {
  sendNotice(host: HostId, notice: AgentNotice): SendOutcome;
  /** Sends a copy to every member that is up. Use it only for small and infrequent notices. */
  broadcastNotice(notice: AgentNotice): void;
  onNotice(listener: (from: HostId, notice: AgentNotice) => void): () => void;
}
