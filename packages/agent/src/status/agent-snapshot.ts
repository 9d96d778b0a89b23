import type { Action, GossipEntry, HostId, HostView, PlacementSnapshot, StartObstacle } from "@berth/claims";
import type { GuestType, Observation } from "@berth/model";
import type {
  FailedPromise,
  HoldReport,
  HostFactsNotice,
  HostHealth,
  ReplicaReport,
  ReportedEvent,
  WatchdogReport,
} from "@berth/p2p/agent-notice";
import type { MemberDocument } from "@berth/p2p/member-document";
import type { MemberStatus, PeerCounter } from "@berth/p2p/peer-network";
import type { RolloutView } from "@berth/p2p/pushed-policy";
import type { PassReport } from "../converge/pass-report.ts";
import type { PolicyInForce } from "../core/policy-in-force.ts";
import type { NoticeOf } from "../core/service.ts";
import type { DeadManHeartbeat, DeadManSign } from "../dead-man/dead-man-link.ts";
import type { LeaseChannelState } from "./health/lease-channel-monitor.ts";
import type { PortFault } from "./health/port-monitor.ts";

/** What another host said, and how long ago, ms of this host's boot clock. */
export interface Aged<T> {
  readonly what: T;
  readonly ageMs: number;
}

/** Everything that the local API shows: a copy at one moment, made without waiting for anything. */
export interface AgentSnapshot {
  readonly fleet: string;
  readonly self: HostId;
  readonly release: string;
  /** Wall clock of this host, ms; for display. */
  readonly wallClockMs: number;
  readonly upMs: number;
  readonly claims: HostView;
  readonly policy: PolicyInForce;
  /** Policy that was pushed to the whole fleet; absent from an agent of an older release. */
  readonly rollout?: RolloutView;
  /** The dead-man's last sign; `heartbeat` is the last one ever seen. */
  readonly deadMan: { readonly sign: DeadManSign["kind"]; readonly heartbeat?: DeadManHeartbeat };
  /** Reasons why "never twice" is weaker here than it should be; empty when it holds in full. */
  readonly degraded: readonly string[];
  /** Absent from an agent of an older release. */
  readonly leaseChannel?: LeaseChannelState;
  readonly portFaults?: readonly PortFault[];
  readonly members: MemberDocument;
  readonly peers: readonly MemberStatus[];
  /** Peers whose wall clock is known to differ: theirs less this host's. Not in the snapshot of an older release. */
  readonly clockSkew?: readonly { readonly host: HostId; readonly offsetMs: number }[];
  readonly counters: Readonly<Record<PeerCounter, number>>;
  readonly facts: ReadonlyMap<HostId, Aged<HostFactsNotice> & { readonly hypervisorDownMs?: number }>;
  /** The newest word of every host about itself and its guests, own ones included. */
  readonly gossip: readonly Aged<GossipEntry>[];
  readonly observation?: Aged<Observation>;
  /** Why the hypervisor does not answer; absent while it does. */
  readonly hypervisorProblem?: string;
  readonly lastPass?: PassReport;
  /** Acts under way at the hypervisor. */
  readonly acts: readonly Aged<Action>[];
  readonly draining: boolean;
  /** Where guests are that run on no host, such as `ec2:eu-central-1`, by type. @default not known */
  readonly places?: ReadonlyMap<GuestType, string>;
  /** What hosts have to complain of, this one included. */
  readonly troubles?: ReadonlyMap<HostId, HostHealth>;
  /** Promises that each host did not keep, this one included. Hosts of older releases are missing. */
  readonly failedPromises?: ReadonlyMap<HostId, { readonly promises: readonly FailedPromise[] }>;
  /** Promised guests whose state a host's hypervisor cannot tell, this host included. */
  readonly unknownGuests?: ReadonlyMap<HostId, Omit<NoticeOf<"unknown-guests">, "kind">>;
  /** The addresses and dead uplinks of each host's guests. Hosts of older releases are missing. */
  readonly guestNetworks?: ReadonlyMap<HostId, Omit<NoticeOf<"guest-networks">, "kind">>;
  /** The guests that each host could not start, this one included. Hosts of older releases are missing. */
  readonly readiness?: ReadonlyMap<HostId, { readonly obstacles: readonly StartObstacle[] }>;
  /** What each host's probes say of its stores, and its guests that have lost theirs. */
  readonly stores?: ReadonlyMap<HostId, Omit<NoticeOf<"stores">, "kind">>;
  /** Each host's replicas of mirrored disks, this one's included. Hosts without any are missing. */
  readonly replication?: ReadonlyMap<HostId, { readonly replicas: readonly ReplicaReport[] }>;
  /** What happened on other hosts lately, oldest first; the last words of those that are silent too. */
  readonly journals?: ReadonlyMap<HostId, readonly ReportedEvent[]>;
  /** What hosts last said of holds, this one included. */
  readonly holdWords?: ReadonlyMap<HostId, HoldReport>;
  /** The watchdog device of each host whose dead-man runs, this one included. Absent from the snapshots of releases up to 0.2.0. */
  readonly watchdogs?: ReadonlyMap<HostId, WatchdogReport>;
  /** Hosts and guests as the plan sees them. Few answers need them, so they are made on demand, and are not in the snapshot's JSON. */
  readonly books?: () => PlacementSnapshot;
  /** What protects the guest on each kind of shared storage that it writes to. */
  readonly protectionOf?: (guest: string) => readonly string[];
  /** Room on the disk with Berth's own state; `problem` says what to do where there is too little. */
  readonly stateDisk?: { readonly freeBytes: number; readonly totalBytes: number; readonly problem?: string };
}
