/**
 * The items of local API responses. They are sent as JSON, so their field names are fixed: snake case, integers in
 * seconds and bytes, and times in RFC 3339 UTC. This module has only types, so that the CLI loads no code for it.
 */

import type { Stopped } from "@berth/fleet/membership/stops";
import type { Unreachable } from "./envelope.ts";
import type { HostItem, ReplicationItem } from "./fleet-items.ts";
import type { HoldItem } from "./hold-items.ts";
import type { JobItem } from "./job-items.ts";
import type { OperationItem } from "./operation-items.ts";
import type { PeerNetworkItem } from "./peer-items.ts";
import type { SiteStatus } from "./site-items.ts";

export type {
  ClaimItem,
  Failover,
  GuestItem,
  HostItem,
  NetworkItem,
  PromiseItem,
  ReplicationItem,
  ShownState,
  StoreItem,
} from "./fleet-items.ts";
export type { PeerAddressItem, PeerItem, PeerNetworkItem, PortFaultItem } from "./peer-items.ts";

export type { IncidentItem, MaintenanceItem, ReceiverItem, ShutdownItem } from "./site-items.ts";

export interface ExplainStep {
  readonly check: string;
  readonly verdict: "yes" | "no" | "unknown";
  readonly text: string;
}

/** What keeps a guest that runs nowhere from running on `hosts`. */
export interface Obstacle {
  readonly hosts: readonly string[];
  readonly why: string;
}

export interface ExplanationItem {
  readonly guest: string;
  readonly host: string;
  readonly runs: "yes" | "no" | "unknown";
  readonly conclusion: string;
  /** The first check whose verdict is `no`. Null if the guest runs there. */
  readonly decided_by: string | null;
  readonly steps: readonly ExplainStep[];
  /** For a guest that runs on no host: the obstacle on each host. */
  readonly nowhere?: readonly Obstacle[];
  readonly blind_spots: readonly string[];
}

export interface EventItem {
  readonly id: number;
  /** The number of the agent run that logged the event. */
  readonly life: number;
  readonly at: string;
  readonly level: "info" | "warning" | "alarm";
  readonly code: string;
  readonly text: string;
  readonly guest?: string;
  readonly host?: string;
  /** `CLAIMED`: the epoch of the new claim. */
  readonly epoch?: number;
  /** `JOB`: the job's command, as typed after `berth`. */
  readonly command?: string;
  /** The host that reported the event. Absent for this host's own events. */
  readonly said_by?: string;
}

/** A diagnostic for the most recently loaded policy. `place` is its source position. */
export interface PolicyFinding {
  readonly severity: string;
  readonly code: string;
  readonly message: string;
  readonly place: string;
  /** The guest and the disk that a finding about storage concerns. */
  readonly guest?: string;
  readonly disk?: string;
}

export interface PolicyItem {
  readonly generation: number;
  readonly digest: string;
  readonly files: readonly string[];
  readonly since: string | null;
  readonly promises: number;
  /** Whether the newest policy has errors, so that the previous one stays in force. */
  readonly bad: boolean;
  readonly findings: readonly PolicyFinding[];
}

export interface FindingItem {
  /** A stable identifier, such as `GUEST_NOWHERE`. */
  readonly code: string;
  /**
   * `now`: the operator must act immediately. `itself`: the fleet is recovering automatically. `today`: needs
   * attention, but can wait. `note`: for information.
   */
  readonly level: "now" | "itself" | "today" | "note";
  readonly title: string;
  readonly headline: string;
  readonly lines: readonly string[];
  readonly what_to_do: string;
  /** The page and anchor in the manual that explain the finding. */
  readonly manual?: string;
  /** A suggested first command. It changes nothing, or at least loses nothing. */
  readonly command?: string;
  /** The host on which to run the command. Any host if absent. */
  readonly on?: string;
  readonly guests: readonly string[];
  /** False for a purely informational finding, with which the fleet still counts as healthy. */
  readonly needs_look: boolean;
}

/** How many running guests would start on another host if their own were lost now. */
export interface SurvivalItem {
  readonly yes: number;
  readonly no: number;
  readonly unknown: number;
  /** The first guests that would not, or may not. */
  readonly examples: readonly { readonly name: string; readonly reason: string }[];
}

export interface StatusItem extends SiteStatus {
  readonly fleet: string;
  readonly host: string;
  readonly release: string;
  readonly role: string;
  /** False for a witness. */
  readonly hypervisor_host: boolean;
  readonly up_seconds: number;
  readonly at: string;
  readonly draining: boolean;
  /** Absent if this host has never known a hold. */
  readonly holds?: readonly HoldItem[];
  readonly lease: {
    readonly held: boolean;
    /** Rounded to a tenth of a second, because a lease lasts only a few seconds. */
    readonly remaining_seconds: number;
    readonly incarnation: number;
    readonly voters_heard: number;
    readonly voters_needed: number;
    readonly voters_total: number;
    readonly voters?: readonly string[];
    /** The voters whose vote belongs to a store that they no longer have. Absent if there are none. */
    readonly voters_without_vote?: readonly string[];
    /** The voters that answer this host's ballots slowly. Absent if there are none. */
    readonly slow_voters?: readonly { readonly host: string; readonly answer_seconds: number }[];
    readonly config_number: number;
    readonly profile: string;
    /** Seconds after a host becomes unreachable until its guests are certainly paused, or free to start elsewhere. */
    readonly paused_after_seconds?: number;
    readonly free_after_seconds?: number;
    readonly voter: {
      readonly active: boolean;
      readonly live_hosts: number;
      readonly quarantine_seconds: number;
      readonly sealed: boolean;
    } | null;
  };
  readonly peers: { readonly up: number; readonly total: number };
  readonly hosts: readonly HostItem[];
  readonly policy: PolicyItem;
  readonly promises: Readonly<Record<string, number>> | null;
  readonly pass_age_seconds: number | null;
  readonly not_kept: readonly { readonly name: string; readonly outcome: string; readonly reason: string }[];
  /** The promises that other reachable hosts did not keep. */
  readonly not_kept_elsewhere?: readonly (StatusItem["not_kept"][number] & { readonly host: string })[];
  /** Absent if no guest has a mirrored disk. */
  readonly replication?: readonly ReplicationItem[];
  /** Disks that running guests get once no other guest can write to them. Absent if there are none. */
  readonly awaited_disks?: readonly Readonly<Record<"name" | "host" | "what" | "why", string>>[];
  /** Disks that policy no longer describes. */
  readonly drifted?: readonly Readonly<Record<"name" | "host" | "what" | "remedy", string>>[];
  readonly guests: {
    readonly by_phase: Readonly<Record<string, number>>;
    readonly by_state: Readonly<Record<string, number>>;
    readonly duplicates: readonly string[];
    /** Guests in gossip mode, which each side of a partition may run. */
    readonly gossip_mode: readonly string[];
    /** Guests that should run but are not seen running. */
    readonly not_running: readonly {
      readonly name: string;
      readonly state: string;
      readonly reason: string;
      /** Whether every eligible host has reported that the guest does not run there. */
      readonly is_nowhere: boolean;
      /** Its host is unreachable, and no other host has enough memory. */
      readonly lacks_memory?: true;
      /** Its host is unreachable, and `disk_fence` makes its next start wait for `confirm-dead`. */
      readonly needs_confirmation?: true;
      /** Its owner reports that the start has failed, or waits for an operator. */
      readonly is_start_blocked?: true;
    }[];
    /** Guests that `berth stop` keeps off. Absent if there are none. */
    readonly stopped?: readonly (Stopped & { readonly name: string })[];
    /** Guests with a pinned claim. Absent unless the fleet has or wants one. */
    readonly pinned?: readonly { readonly name: string; readonly host: string }[];
    /** Guests that run outside their host class because no other host could take them. */
    readonly misplaced?: readonly { readonly name: string; readonly host: string; readonly class: string }[];
  };
  readonly dead_man: {
    /** `alive`, `silent`, `absent`, or `other-clocks`. */
    readonly sign: string;
    readonly pid: number | null;
    readonly expired: boolean | null;
    readonly hypervisor_up: boolean | null;
    readonly watchdog: string | null;
    readonly degraded: readonly string[];
  };
  readonly hypervisor: { readonly up: boolean; readonly problem?: string; readonly age_seconds: number | null };
  readonly degraded: readonly string[];
  /** How often the lease thread extended this host's lease, and any problems that keep it from doing so. */
  readonly lease_channel?: { readonly extensions: number; readonly problems: readonly string[] };
  /** The disk that holds Berth's state. Null before the first check. */
  readonly state_disk: { readonly free_bytes: number; readonly total_bytes: number; readonly problem?: string } | null;
  readonly acts: readonly {
    readonly guest: string;
    readonly kind: string;
    readonly why: string;
    readonly age_seconds: number;
  }[];
  /** The alarms of the last hour, newest first. Identical alarms are merged and counted in `times`. */
  readonly alarms: readonly (EventItem & { readonly times: number })[];
  readonly unheard: readonly Unreachable[];
  /** The health conditions that reachable hosts report, including this one. */
  readonly troubles: readonly { readonly host: string; readonly text: string; readonly code?: string | undefined }[];
  readonly network?: PeerNetworkItem;
  readonly survival?: SurvivalItem;
  /** The findings, most urgent first. */
  readonly findings: readonly FindingItem[];
  /** The jobs that are unfinished or have failed, if there are any. */
  readonly jobs?: readonly JobItem[];
  /** The long operations that are in progress or have failed, if there are any. */
  readonly operations?: readonly OperationItem[];
}
