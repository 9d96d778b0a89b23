/**
 * The JSON bodies of the API, and the shapes that they share, by their names in the OpenAPI document. Generated clients
 * use these names, so they are fixed. A route's row names its body, and the compiler checks its handler against it.
 * `npm run reference` derives `response-schemas.json` from these types and their comments.
 */

import type { Stopped } from "@berth/fleet/membership/stops";
import type { MemberDocument } from "@berth/p2p/member-document";
import type { PeerFenceResponse } from "@berth/records/replicas/replica-keeper";
import type { JobPlan } from "../commands/job-plan.ts";
import type { Attachment, ConsoleReply } from "../guests/console/console-calls.ts";
import type { GuestCall, GuestDetails, GuestResponse, Hardware, SnapshotItem } from "../guests/guest-calls.ts";
import type { GuestLoadItem, HostLoadItem, LoadList } from "../load/load-items.ts";
import type { CallResponse, MoveItem, MovePlan } from "../migration/calls.ts";
import type { Plan } from "../operations/check-request.ts";
import type { Command } from "../operations/command-table.ts";
import type { DetailsItem } from "../operations/fleet-details.ts";
import type { PoolCheck } from "../pools/pool-service.ts";
import type { PortCheck } from "../status/health/port-monitor.ts";
import type { BackupItem, CoverageItem, FormerGuestItem } from "../status/items/backup-items.ts";
import type { Envelope, Unreachable } from "../status/items/envelope.ts";
import type { HoldItem, HoldList, HoldTaken } from "../status/items/hold-items.ts";
import type { JobItem, PushedPolicy } from "../status/items/job-items.ts";
import type { OperationItem } from "../status/items/operation-items.ts";
import type * as site from "../status/items/site-items.ts";
import type * as status from "../status/items/status-items.ts";
import type { GuestDescription, HostDescription, NetworkDescription } from "../status/views/describe.ts";
import type { ApiFailure } from "./api-failure.ts";
import type { HookVerdict } from "./running-agent.ts";

interface Warned {
  /** Why `"strict": true`, and so the `berth` command, would refuse the request. */
  readonly warning?: string;
}

export interface ResponseBodies {
  StatusList: Envelope<status.StatusItem>;
  GuestList: Envelope<status.GuestItem>;
  GuestDescriptionList: Envelope<GuestDescription>;
  GuestDetailsList: Envelope<DetailsItem>;
  HostList: Envelope<status.HostItem>;
  HostDescriptionList: Envelope<HostDescription>;
  NetworkList: Envelope<status.NetworkItem>;
  NetworkDescriptionList: Envelope<NetworkDescription>;
  ClaimList: Envelope<status.ClaimItem>;
  PromiseList: Envelope<status.PromiseItem>;
  PeerList: Envelope<status.PeerItem>;
  HoldList: HoldList;
  LoadList: LoadList;
  ExplanationList: Envelope<status.ExplanationItem>;
  EventList: Envelope<status.EventItem>;
  IncidentList: Envelope<site.IncidentItem>;
  JobList: Envelope<JobItem>;
  PoolList: Envelope<site.PoolItem>;
  BackupCoverageList: Envelope<CoverageItem>;
  BackupList: Envelope<BackupItem>;
  FormerGuestList: Envelope<FormerGuestItem>;
  VolumeList: Envelope<site.VolumeItem>;
  ReceiverList: Envelope<site.ReceiverItem>;
  Event: status.EventItem;
  Policy: status.PolicyItem;
  MemberDocument: MemberDocument;
  /** What an operator command would do. It has the fields of that command's result, without `taken`. */
  Plan: Plan & Warned;
  /** What an accepted operator command does. `taken` is the command's `kind`. */
  CommandResult: Plan & Warned & { readonly taken: Command["kind"] };
  HoldResult: HoldTaken;
  /** A guest command that is stored. It is over once `state` is `done`, `undone` or `failed`. */
  Job: JobItem;
  JobPlan: JobPlan;
  MovePlan: MovePlan;
  MoveList: CallResponse<"list">;
  ConsoleSession: Attachment;
  ConsoleOutput: ConsoleReply<"read">;
  ConsoleWriteResult: ConsoleReply<"write">;
  /** The host's response. Its shape depends on the request's `call`. */
  GuestCallResult: GuestResponse<GuestCall>;
  PoolCheckList: { readonly items: readonly PoolCheck[] };
  SettingResult: {
    /** The hosts that have not confirmed the setting yet. */
    readonly lacking: readonly string[];
    /** The problems that `anyway` has accepted. */
    readonly warnings?: readonly string[];
  };
  SigningResult: {
    readonly signer: string;
    /** The number of the signed policy. Absent if the request had no policy. */
    readonly number?: number | undefined;
  };
  LeaveResult: {
    readonly taken: "leave";
    /** A sentence about each guest that this host had only as a state record. */
    readonly notes: readonly string[];
  };
  HookVerdict: HookVerdict;
  PortCheck: PortCheck;
  MigrationSocketCheck: { readonly problem: string | null };
  FailureRecorded: { readonly recorded: true };
  PeerFenceVerdict: PeerFenceResponse;
  /** The request was accepted, and there is nothing to add. */
  Acknowledgment: Record<never, never>;
  /** Opaque: the agent's internal state, for the `berth` command only. Its fields differ between releases. */
  InternalState: object;
  /** An OpenAPI 3.1 document. */
  OpenApiDocument: {
    readonly openapi: string;
    readonly info: { readonly title: string; readonly version: string; readonly description: string };
    readonly paths: Readonly<Record<string, object>>;
    readonly components: Readonly<Record<string, object>>;
  };
  /** A refusal or a failure. Branch on `code` and `condition`, because a message may be reworded. */
  Failure: { readonly error: ApiFailure };
}

export type BodyName = keyof ResponseBodies;

/** Shapes that are not named here are described in place. `JobPlan` has a schema of its own, and is derived from that. */
export interface Components extends Omit<ResponseBodies, "JobPlan"> {
  /** A host or hypervisor that could not be queried, so that its items are missing or outdated. */
  Unreachable: Unreachable;
  Status: status.StatusItem;
  LongOperation: OperationItem;
  Finding: status.FindingItem;
  /** One copy of a guest, or the place where it should run. A guest in split brain has two items. */
  Guest: status.GuestItem;
  GuestDescription: GuestDescription;
  GuestDetails: GuestDetails;
  Hardware: Hardware;
  Snapshot: SnapshotItem;
  Failover: status.Failover;
  Stop: Stopped;
  Replication: status.ReplicationItem;
  Host: status.HostItem;
  HostDescription: HostDescription;
  HostLoad: HostLoadItem;
  GuestLoad: GuestLoadItem;
  Store: status.StoreItem;
  Network: status.NetworkItem;
  NetworkDescription: NetworkDescription;
  Claim: status.ClaimItem;
  PolicyPromise: status.PromiseItem;
  Peer: status.PeerItem;
  PortFault: status.PortFaultItem;
  Hold: HoldItem;
  Explanation: status.ExplanationItem;
  Incident: site.IncidentItem;
  Pool: site.PoolItem;
  Backup: BackupItem;
  FormerGuest: FormerGuestItem;
  Volume: site.VolumeItem;
  Receiver: site.ReceiverItem;
  PushedPolicy: PushedPolicy;
  Move: MoveItem;
}
