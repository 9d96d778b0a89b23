/** Messages outside the ownership protocol. Kinds and field names are the wire format and cannot be renamed. */

import type { GuestId, HostId, OperatorCommand, StateVersion, VoterId } from "@berth/claims";
import type { StateRecord } from "@berth/records/state-record";
import type { MemberDocument } from "./member-document.ts";
import type { SendOutcome } from "./peer-network.ts";
import type { PolicyDocument, RolloutStatus } from "./pushed-policy.ts";
import type { Report, ReportNotice } from "./schemas/host-reports.ts";

export { maxNoticeLength } from "./notice-length.ts";

export type HostFactsNotice = Report<"facts">["facts"];
export type HostHealth = Omit<Report<"troubles">, "disk">;
export type HealthCondition = NonNullable<HostHealth["ailing"]>[number];
export type DeferredChange = NonNullable<HostHealth["pending"]>[number];
export type StorePosition = Report<"troubles">["disk"];
export type GuestNetworkReport = Report<"guest-networks">["guests"][number];
export type FailedPromise = Report<"failed-promises">["promises"][number];
export type ReplicaReport = Report<"replication">["replicas"][number];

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
  readonly epoch?: number;
  readonly command?: string;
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

export type AgentNotice =
  | ReportNotice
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
  /** Any call but the console's. The agent's `daemon/agent-calls.ts` has the schemas of the bodies. */
  | { readonly kind: "job-call"; readonly id: string; readonly call: string; readonly body: unknown }
  | { readonly kind: "job-answer"; readonly id: string; readonly body: unknown; readonly failure?: unknown }
  // @until 0.7.0: release 0.5.0 has the next four kinds for remote commands, migrations and queries about guests.
  | { readonly kind: "order"; readonly id: string; readonly command: RemoteCommand; readonly operator: string }
  | { readonly kind: "order-answer"; readonly id: string; readonly refusal?: string }
  | { readonly kind: "move-call"; readonly id: string; readonly call: string; readonly body: unknown }
  | {
      readonly kind: "move-answer";
      readonly id: string;
      readonly body: unknown;
      readonly refusal?: string;
      readonly condition?: string;
    }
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
