/**
 * Items of the local API's answers, as JSON has them: snake case, integers in seconds and bytes, times in RFC 3339 UTC.
 * Shapes only, so that the command loads nothing for them.
 */
import type { Stopped } from "../../membership/stops.ts";
import type { Unreachable } from "./envelope.ts";
import type { HostItem, ReplicationItem } from "./fleet-items.ts";
import type { HoldItem } from "./hold-items.ts";
import type { PeerNetworkItem } from "./peer-items.ts";

export type { ExplainStep, ExplanationItem, Obstacle } from "./explanation.ts";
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

/** One entry of the journal. */
export interface EventItem {
  readonly id: number;
  /** Which life of the agent. */
  readonly life: number;
  readonly at: string;
  readonly level: "info" | "warning" | "alarm";
  readonly code: string;
  readonly text: string;
  readonly guest?: string;
  readonly host?: string;
  /** The host that told it; absent for this host's own journal. */
  readonly said_by?: string;
}

/** A finding about the policy that was loaded last. */
export interface PolicyFinding {
  readonly severity: string;
  readonly code: string;
  readonly message: string;
  readonly place: string;
}

/** The policy in force. */
export interface PolicyItem {
  readonly generation: number;
  readonly digest: string;
  readonly files: readonly string[];
  readonly since: string | null;
  readonly promises: number;
  /** The newest policy has errors: the one before stays in force. */
  readonly bad: boolean;
  readonly findings: readonly PolicyFinding[];
}

/** Something that a person should know, judged by the one table that all views read. */
export interface FindingItem {
  /** Stays the same between releases, such as `GUEST_NOWHERE`. */
  readonly code: string;
  /** `now` needs a person at once, `itself` is being mended by the fleet, `today` can wait, a `note` is good to know. */
  readonly level: "now" | "itself" | "today" | "note";
  readonly title: string;
  /** One sentence for all of it. */
  readonly headline: string;
  /** A line for each thing. */
  readonly lines: readonly string[];
  readonly what_to_do: string;
  /** Page and anchor that explain it. Absent from agents up to 0.2.0. */
  readonly manual?: string;
  /** A first look, which changes nothing or loses nothing. */
  readonly command?: string;
  /** The host on which the command is to be typed; any where it is left out. */
  readonly on?: string;
  readonly guests: readonly string[];
  /** False for what is only told, and leaves the fleet well. */
  readonly needs_look: boolean;
}

/** The one screen. */
export interface StatusItem {
  readonly fleet: string;
  readonly host: string;
  readonly release: string;
  readonly role: string;
  /** False for a witness. */
  readonly hypervisor_host: boolean;
  readonly up_seconds: number;
  readonly at: string;
  readonly draining: boolean;
  /** Absent where this host has never known one. */
  readonly holds?: readonly HoldItem[];
  readonly lease: {
    readonly held: boolean;
    /** To a tenth: a lease is a few seconds long. */
    readonly remaining_seconds: number;
    readonly incarnation: number;
    readonly voters_heard: number;
    readonly voters_needed: number;
    readonly voters_total: number;
    /** Hosts that vote. */
    readonly voters?: readonly string[];
    readonly config_number: number;
    readonly profile: string;
    /** Seconds of silence after which a host's guests are paused for certain, and after which others may start them. */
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
  /** Promises that the last pass did not keep. */
  readonly not_kept: readonly { readonly name: string; readonly outcome: string; readonly reason: string }[];
  /** The same for the other reachable hosts. Absent from an agent of an older release. */
  readonly not_kept_elsewhere?: readonly (StatusItem["not_kept"][number] & { readonly host: string })[];
  /** Absent where no guest has a mirrored disk. */
  readonly replication?: readonly ReplicationItem[];
  /** Disks that policy no longer describes. Absent from an agent of an older release. */
  readonly drifted?: readonly Readonly<Record<"name" | "host" | "what" | "remedy", string>>[];
  readonly guests: {
    /** On this host, by phase. */
    readonly by_phase: Readonly<Record<string, number>>;
    /** In the fleet as far as it is heard, by state. */
    readonly by_state: Readonly<Record<string, number>>;
    readonly duplicates: readonly string[];
    /** Guests that each side of a partition may run: gossip mode promises one copy where there is a host, not one in all. */
    readonly gossip_mode: readonly string[];
    /** Promised to run, and not seen running. */
    readonly not_running: readonly {
      readonly name: string;
      readonly state: string;
      readonly reason: string;
      /** Every host that could have it has said that it does not run there. */
      readonly is_nowhere?: boolean;
    }[];
    /** Kept off by `berth stop`; absent if there are none. */
    readonly stopped?: readonly (Stopped & { readonly name: string })[];
    /** They run where their class does not hold, because no other host could take them. */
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
  /** How often the lease thread extended this host's lease, and what keeps it from doing so. */
  readonly lease_channel?: { readonly extensions: number; readonly problems: readonly string[] };
  /** The disk with Berth's own state; null before the first look. */
  readonly state_disk: { readonly free_bytes: number; readonly total_bytes: number; readonly problem?: string } | null;
  readonly acts: readonly {
    readonly guest: string;
    readonly kind: string;
    readonly why: string;
    readonly age_seconds: number;
  }[];
  /** Alarms of the last hour, newest first; equal ones are told once, with how often. */
  readonly alarms: readonly (EventItem & { readonly times: number })[];
  readonly unheard: readonly Unreachable[];
  /** What hosts that are heard have to complain of, this one included. */
  readonly troubles: readonly { readonly host: string; readonly text: string }[];
  /** Absent from an agent of an older release. */
  readonly network?: PeerNetworkItem;
  /** The fleet's health, the most pressing first; an agent of an older release does not judge it. */
  readonly findings?: readonly FindingItem[];
}
