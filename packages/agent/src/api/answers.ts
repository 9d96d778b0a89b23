/**
 * Items of the local API's answers, as JSON has them: snake case, integers in seconds and bytes, times in RFC 3339 UTC.
 * Shapes only, so that the command loads nothing for them.
 */
import type { Stopped } from "../fleet/stops.ts";
import type { Unreachable } from "./envelope.ts";
import type { HoldItem } from "./holds/hold-answers.ts";

export type { ExplainStep, ExplanationItem, Obstacle } from "./explanation.ts";

/** What is known of a copy's execution. `unknown` says in `state_reason` why; it is never shown as stopped. */
export type ShownState = string;

/** One copy of a guest, or the place where it should be; a guest that runs twice has two items. */
export interface GuestItem {
  readonly name: string;
  /** Empty where no host said it. */
  readonly uuid: string;
  /** The host of this copy; null when it is nowhere. */
  readonly host: string | null;
  /** `running`, `paused`, `off`, another word of libvirt's on the answering host, or `unknown`. */
  readonly state: ShownState;
  /** Why it is unknown, such as `h3 unreachable 42s`. */
  readonly state_reason?: string;
  /** What its host says is wrong with it, whatever its state at this moment. */
  readonly condition?: "crashing" | "crashed" | "io-error" | "storage-lost" | "state-unknown";
  readonly condition_reason?: string;
  /** IP addresses, as far as its host knows them. Absent from an agent of an older release. */
  readonly addresses?: readonly string[];
  /** Which of its bridges has lost which uplink. */
  readonly dead_uplink?: string;
  /** The end of its own hold. */
  readonly held_until?: string;
  /** `berth stop` keeps it off. */
  readonly stopped?: Stopped;
  /** Of a guest that runs on no host, such as `ec2:eu-central-1`: `host` is the one that manages it then, and `state` says whether it does. */
  readonly place?: string;
  /** The state that the policy of the answering host asks for; null where it does not name the guest. */
  readonly promised: string | null;
  /** Some host's policy promises it. */
  readonly protected: boolean;
  readonly owner: string | null;
  readonly epoch: number;
  readonly mode: "quorum" | "gossip" | null;
  /** The same UUID executes on another host as well. */
  readonly duplicate: boolean;
  /** Where it stands on the answering host, in the protocol's words; null where that host does not follow it. */
  readonly here: {
    readonly phase: string;
    readonly owned: boolean;
    readonly reason: string;
    /** Why the drain of that host leaves the guest there for now. */
    readonly drain_waits?: string;
  } | null;
  /** Absent where the policy of the answering host does not want it to run. */
  readonly failover?: Failover;
  /** How old this word is. */
  readonly age_seconds: number;
}

/** The hosts that policy allows for a guest, apart from its owner and those that are unreachable or being drained. */
export interface Failover {
  readonly ready: readonly string[];
  /** They have not reported, like hosts of older releases. Placement counts them as ready. */
  readonly unknown: readonly string[];
  /** They would not claim the guest. With `unknown`, because their check got no answer. */
  readonly obstacles: readonly { readonly host: string; readonly why: string; readonly unknown: boolean }[];
}

/** A mirrored resource of a guest, by the reports of the reachable hosts. */
export interface ReplicationItem {
  readonly guest: string;
  readonly resource: string;
  /** `degraded`: the replicas are not connected, or one is not up to date and no resync runs. */
  readonly state: "in-sync" | "resyncing" | "degraded" | "unknown";
  readonly resync_percent?: number;
  /** `summary` is in the storage's own terms. */
  readonly replicas: readonly { readonly host: string; readonly role: string; readonly summary: string }[];
  /** Why Berth leaves the resource to its operator. */
  readonly unmanaged?: string;
}

/** One host of the fleet. */
export interface HostItem {
  readonly name: string;
  readonly self: boolean;
  /** `up`, `unknown`, or `incompatible`. */
  readonly state: string;
  readonly state_reason?: string;
  /** Others that say that they hear it, while the answering host does not: then the link is broken and not the host. */
  readonly heard_by: readonly string[];
  readonly role: string;
  /** It has the fleet key, by its last word; absent where it has not said. */
  readonly signer?: boolean;
  /** False for a witness. */
  readonly hypervisor: boolean;
  readonly hypervisor_up: boolean | null;
  readonly leased: boolean | null;
  readonly draining: boolean | null;
  /** Absent for a host that is not cordoned, or is unreachable. */
  readonly cordoned?: true;
  /** The end of its hold, or of the fleet's. */
  readonly held_until?: string;
  /** Its guests for which no other host would have the memory. */
  readonly no_room_for?: { readonly guests: number; readonly largest: string; readonly largest_bytes: number };
  readonly overbooked?: { readonly promised_bytes: number; readonly capacity_bytes: number };
  /** The shared storage of the guests that it runs or may receive. Absent where it has none, or is unreachable. */
  readonly stores?: readonly StoreItem[];
  readonly incarnation: number | null;
  /** Guests that it owns, by its own word. */
  readonly guests: number | null;
  /** Null also where memory is no limit. */
  readonly memory_free_bytes: number | null;
  readonly memory_bytes: number | null;
  readonly cpus: number | null;
  readonly weight: number | null;
  readonly release: string | null;
  readonly policy_digest: string | null;
  readonly policy_problem?: string;
  readonly config_number: number | null;
  readonly profile: string | null;
  readonly degraded: readonly string[];
  /** Its wall clock less ours, from its last word; rounded to the second that such a word is worth. */
  readonly clock_offset_seconds: number | null;
  readonly addresses: readonly string[];
  readonly age_seconds: number | null;
}

/** A mount, pool, cluster or device, by one host's last probe. */
export interface StoreItem {
  readonly name: string;
  /** `hangs`: I/O blocks or fails. `lacks`: it is not set up on that host. `unknown`: it cannot be probed. */
  readonly state: "responds" | "hangs" | "lacks" | "unknown";
  readonly reason?: string;
}

/** The newest claim that is known of one guest. */
export interface ClaimItem {
  readonly guest: string;
  /** Null for one that was released. */
  readonly owner: string | null;
  readonly owner_state: string;
  readonly incarnation: number;
  readonly epoch: number;
  readonly run_id: string;
  readonly next?: string;
  readonly mode: "quorum" | "gossip" | null;
  /** Who says so: the registers as this host knows them, or a host's gossip. */
  readonly said_by: string;
  readonly phase: string | null;
  readonly reason: string | null;
  readonly age_seconds: number;
}

/** A network of the answering host. Networks belong to their host and are not gossiped. */
export interface NetworkItem {
  readonly name: string;
  readonly host: string;
  readonly type: string | null;
  readonly state: string;
  readonly promised: string | null;
  readonly uuid: string | null;
  readonly autostart: boolean | null;
  readonly persistent: boolean | null;
  readonly age_seconds: number;
}

/** One promise of the policy in force on the answering host, and what became of it. */
export interface PromiseItem {
  readonly name: string;
  readonly kind: string;
  readonly type: string;
  readonly state: string;
  readonly class: string;
  readonly holds_here: boolean;
  /** Hosts that say that they may run it; for guests only. */
  readonly holds_on: readonly string[];
  /**
   * What the last pass on the answering host made of it; null before the first. A guest that is to run and runs nowhere is `failed`,
   * whatever that pass could do about it.
   */
  readonly outcome: string | null;
  readonly reason: string;
  /** Where the guest is, in a few words. */
  readonly now: string;
  readonly pending: readonly { readonly what: string; readonly why: string; readonly tag: string }[];
  readonly place: string;
  readonly age_seconds: number | null;
}

/** Another agent, as the answering host hears it. */
export interface PeerItem {
  readonly name: string;
  readonly role: string;
  readonly state: string;
  /** Since the state last changed. */
  readonly state_age_seconds: number;
  /** Exact, as it is below a second. */
  readonly round_trip_seconds: number | null;
  readonly heard_age_seconds: number | null;
  readonly release: string | null;
  readonly clock_offset_seconds: number | null;
  /** Who it hears, by its own word; empty for a peer that is not heard. */
  readonly hears: readonly { readonly host: string; readonly up: boolean; readonly heard_age_seconds?: number }[];
  /** How old that word is; null where there is none. */
  readonly told_age_seconds?: number | null;
  readonly queued_bytes: number;
  readonly features: readonly string[];
  readonly addresses: readonly string[];
}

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

/** A network path between this host and `peer`, named by the address that is dialled. */
export interface PeerAddressItem {
  readonly peer: string;
  /** Which of the two has the address. */
  readonly host: string;
  readonly address: string;
}

/** The network between this host and its peers. */
export interface PeerNetworkItem {
  /** Where there are several. `lost`: down for some seconds, and known to have worked. */
  readonly paths: readonly (PeerAddressItem & { readonly state: "up" | "down" | "lost" })[];
  /** Paths that pass small packets and drop large ones. */
  readonly black_holes: readonly PeerAddressItem[];
  /** Connections that broke repeatedly, by the peer's IP address or name. */
  readonly flapping: readonly {
    readonly peer: string;
    readonly address: string;
    readonly count: number;
    readonly within_seconds: number;
  }[];
  /** The peer's wall clock less this host's, where they differ by 5 s or more. */
  readonly clock_skew: readonly { readonly peer: string; readonly offset_seconds: number }[];
  /** Absent while the probes find no fault. */
  readonly ports?: readonly PortFaultItem[];
}

/** A port of `host` that `from` cannot reach. */
export interface PortFaultItem {
  readonly host: string;
  readonly from: string;
  readonly purpose: "peers" | "lease" | "join" | "migration";
  readonly port: number;
  /** False where another cause is as possible. */
  readonly firewall: boolean;
  readonly text: string;
}
