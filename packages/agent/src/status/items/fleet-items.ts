/** Guests, hosts, claims, networks and promises in the API's answers, in the form that `status-items.ts` describes. */
import type { Stopped } from "../../membership/stops.ts";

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
