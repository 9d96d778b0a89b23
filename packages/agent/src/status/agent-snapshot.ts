import type { Action, Drawback, GossipEntry, HostId, HostView, PlacementSnapshot } from "@berth/claims";
import type { DeadManHeartbeat, DeadManLiveness } from "@berth/dead-man/dead-man-link";
import type { PolicyInForce } from "@berth/host-policy/policy-in-force";
import type { GuestType, Observation } from "@berth/model";
import type { HostFactsNotice, HostHealth, ReportedEvent } from "@berth/p2p/agent-notice";
import type { MemberDocument } from "@berth/p2p/member-document";
import type { MemberStatus, PeerCounter } from "@berth/p2p/peer-network";
import type { RolloutView } from "@berth/p2p/pushed-policy";
import type { hostReports, Report, ReportKindWith } from "@berth/p2p/schemas/host-reports";
import type { StateRecord } from "@berth/records/state-record";
import type { Pool } from "@berth/runtime/config/pool";
import type { PassReport } from "../converge/pass-report.ts";
import type { MoveItem } from "../migration/calls.ts";
import type { LeaseChannelState } from "./health/lease-channel-monitor.ts";
import type { PortFault } from "./health/port-monitor.ts";
import type { JobItem } from "./items/job-items.ts";
import type { ReceiverItem } from "./items/site-items.ts";

/** A value (`what`) with its age in milliseconds of this host's boot-time clock. */
export interface Aged<T> {
  readonly what: T;
  readonly ageMs: number;
}

/** Each host's latest report, including this host's. Hosts and agents of releases without a report lack its entry. */
export type SnapshotReports = {
  readonly [Kind in ReportKindWith<"snapshot"> as (typeof hostReports)[Kind]["snapshot"]]?: ReadonlyMap<
    HostId,
    Report<Kind>
  >;
};

/** Everything that the local API shows. A new CLI reads it as JSON from an agent of the previous release, so field names are fixed. */
export interface AgentSnapshot extends SnapshotReports {
  readonly fleet: string;
  readonly self: HostId;
  readonly release: string;
  /** This host's wall-clock time. For display. */
  readonly wallClockMs: number;
  readonly upMs: number;
  readonly claims: HostView;
  readonly policy: PolicyInForce;
  /** The state of fleet-wide policy pushes. The snapshot for anonymous readers omits it. */
  readonly rollout?: RolloutView;
  /** `sign` is the dead-man's current liveness state, and `heartbeat` the last heartbeat seen. */
  readonly deadMan: { readonly sign: DeadManLiveness["kind"]; readonly heartbeat?: DeadManHeartbeat };
  /** Conditions that weaken split-brain protection on this host. Empty if the protection is complete. */
  readonly degraded: readonly string[];
  readonly leaseChannel?: LeaseChannelState;
  readonly portFaults?: readonly PortFault[];
  readonly members: MemberDocument;
  readonly peers: readonly MemberStatus[];
  /** `offsetMs` is the peer's wall clock minus this host's. */
  readonly clockSkew?: readonly { readonly host: HostId; readonly offsetMs: number }[];
  readonly counters: Readonly<Record<PeerCounter, number>>;
  readonly facts: ReadonlyMap<HostId, Aged<HostFactsNotice> & { readonly hypervisorDownMs?: number }>;
  /** The newest gossip entries of all hosts, including this one, about themselves and their guests. */
  readonly gossip: readonly Aged<GossipEntry>[];
  readonly observation?: Aged<Observation>;
  /** Why the hypervisor does not respond. Absent while it responds. */
  readonly hypervisorProblem?: string;
  readonly lastPass?: PassReport;
  readonly acts: readonly Aged<Action>[];
  readonly draining: boolean;
  /** The jobs that are unfinished or have failed. */
  readonly jobs?: readonly JobItem[];
  /** The latest migration of each guest from this host. They can be many, so they are not in this snapshot's JSON. */
  readonly moves?: () => readonly MoveItem[];
  /** The location of managed guests by guest type, such as `ec2:eu-central-1`. Absent if unknown. */
  readonly places?: ReadonlyMap<GuestType, string>;
  /** The health conditions that each host reports, including this one. */
  readonly troubles?: ReadonlyMap<HostId, HostHealth>;
  /** Recent events from the event logs of other hosts, oldest first. The last events of unreachable hosts are kept. */
  readonly journals?: ReadonlyMap<HostId, readonly ReportedEvent[]>;
  readonly failingReceivers?: readonly ReceiverItem[];
  readonly drawbacks?: readonly Drawback[];
  /** The commands that wait for an unreachable host. */
  readonly storedOrders?: Report<"stored-orders">["orders"];
  readonly pools?: ReadonlyMap<string, Pool>;
  /** Few responses need the placement snapshot, so it is built on demand and is not in this snapshot's JSON. */
  readonly books?: () => PlacementSnapshot;
  /** Records contain secrets, so they are not in this snapshot's JSON. */
  readonly recordOf?: (guest: string) => StateRecord | undefined;
  /** Describes what protects the guest on each kind of shared storage that it writes to. */
  readonly protectionOf?: (guest: string) => readonly string[];
  /** Whether `disk_fence` makes a failover of the guest from a host wait for `confirm-dead`. */
  readonly needsConfirmation?: (guest: string, from: string) => boolean;
  /** Whether a fence device can switch the host off. */
  readonly canPowerOff?: (host: string) => boolean;
  /** Space on the disk that holds Berth's state. `problem` is set, with a remedy, if space is low. */
  readonly stateDisk?: { readonly freeBytes: number; readonly totalBytes: number; readonly problem?: string };
}

/** What a command needs in order to follow a push. Unlike the whole snapshot, it does not grow with the guests. */
export type RolloutSnapshot = Pick<AgentSnapshot, "self" | "members" | "peers" | "rollout">;
