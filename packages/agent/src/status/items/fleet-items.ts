/** API items for guests, hosts, claims, networks and promises. They follow the conventions in `status-items.ts`. */
import type { Stopped } from "@berth/fleet/membership/stops";

/** The execution state of a copy. `unknown` comes with a `state_reason`, and is never shown as stopped. */
export type ShownState = string;

/** One copy of a guest, or the place where it should run. A guest in split brain has two items. */
export interface GuestItem {
  readonly name: string;
  /** Empty if no host has reported the UUID. */
  readonly uuid: string;
  /** The host of this copy. Null if the guest is on no host. */
  readonly host: string | null;
  /** `running`, `paused`, `off` or `unknown`. A copy on the responding host may also have another libvirt state. */
  readonly state: ShownState;
  /** Why the state is unknown, such as `h3 unreachable 42s`. */
  readonly state_reason?: string;
  /** While the state is unknown: the host on which the guest may still run, and why. Absent if there is none. */
  readonly may_run_on?: { readonly host: string; readonly reason: string };
  /** The health condition that the guest's host reports, regardless of the current state. */
  readonly condition?: "crashing" | "crashed" | "io-error" | "storage-lost" | "state-unknown" | "unresponsive";
  readonly condition_reason?: string;
  /** Set if the guest agent has stopped answering, although the guest still uses its disks or its network. */
  readonly agent_silent?: true;
  /** The guest's IP addresses, as far as its host knows them. */
  readonly addresses?: readonly string[];
  readonly dead_uplink?: string;
  /** From the tags of its promise. Each is absent if the promise has none. */
  readonly labels?: readonly string[];
  readonly note?: string;
  readonly deletion_protection?: true;
  /** The guests for which its start waits. Absent if there are none. */
  readonly starts_after?: readonly string[];
  /** When the guest's own hold ends. */
  readonly held_until?: string;
  /** Set while `berth stop` keeps the guest off. */
  readonly stopped?: Stopped;
  /** A managed guest's location, such as `ec2:eu-central-1`. `host` and `state` then describe its managing host. */
  readonly place?: string;
  /** The state that the responding host's policy promises. Null if that policy does not name the guest. */
  readonly promised: string | null;
  /** Whether any host's policy promises the guest. */
  readonly protected: boolean;
  readonly owner: string | null;
  readonly epoch: number;
  readonly mode: "quorum" | "gossip" | null;
  /** Whether the same UUID also runs on another host. */
  readonly duplicate: boolean;
  /** The guest's protocol state on the responding host. Null if that host does not track the guest. */
  readonly here: {
    readonly phase: string;
    readonly owned: boolean;
    readonly reason: string;
    /** Why the host's drain has not moved the guest yet. */
    readonly drain_waits?: string;
    /** The guest was never claimed, and is not started while this host may be running it. */
    readonly awaited_host?: string;
  } | null;
  /** Absent if the responding host's policy does not want the guest to run. */
  readonly failover?: Failover;
  /** Set for a guest without an owner whose disks are on this host only. */
  readonly data_only_on?: string;
  /** The unencrypted overlays above encrypted images. Absent if there are none. */
  readonly plain_overlays?: readonly string[];
  /** Age of the information in this item. */
  readonly age_seconds: number;
}

/** The hosts that policy allows for a guest, excluding its owner and hosts that are unreachable. */
export interface Failover {
  /** The elements of the definition that no readiness check examines. They block nothing. */
  readonly unchecked?: readonly string[];
  readonly ready: readonly string[];
  /** Hosts that have not reported their readiness. Placement counts them as ready. */
  readonly unknown: readonly string[];
  /** Hosts that would not claim the guest. `unknown` is set if the host's check got no response. */
  readonly obstacles: readonly {
    readonly host: string;
    readonly why: string;
    readonly unknown: boolean;
    /** Set for a drain that may still belong to a maintenance. */
    readonly temporary?: true;
  }[];
}

export interface ReplicationItem {
  readonly guest: string;
  readonly resource: string;
  /** `degraded`: the replicas are not connected, or one is outdated and no resync is running. */
  readonly state: "in-sync" | "resyncing" | "degraded" | "unknown";
  readonly resync_percent?: number;
  /** `summary` describes the replica in the storage backend's own terms. */
  readonly replicas: readonly {
    readonly host: string;
    readonly role: string;
    readonly summary: string;
    readonly suspended?: boolean;
  }[];
  readonly unmanaged?: string;
}

export interface HostItem {
  readonly name: string;
  readonly self: boolean;
  /** `up`, `unknown`, or `incompatible`. */
  readonly state: string;
  readonly state_reason?: string;
  /** Hosts that still reach this one although the responding host does not. If any do, only the link has failed. */
  readonly heard_by: readonly string[];
  /** The host keeps its lease over UDP without a peer connection, so its guests do not fail over. */
  readonly lease_extended?: true;
  /** The host's agent is down, and its standby keeps the lease. */
  readonly on_standby?: true;
  /** The guests that its standby reports as off or paused, or as waiting for the agent. Absent if there are none. */
  readonly stopped_guests?: readonly string[];
  /** While a guest is stopped: the host's guests that no other host could take, if any are known. */
  readonly unplaced_guests?: readonly string[];
  readonly role: string;
  /** Whether the host last reported that it has the fleet key. Absent if it has not reported. */
  readonly signer?: boolean;
  /** False for a witness. */
  readonly hypervisor: boolean;
  readonly hypervisor_up: boolean | null;
  readonly leased: boolean | null;
  readonly draining: boolean | null;
  /** Absent if the host is not cordoned or is unreachable. */
  readonly cordoned?: true;
  /** When the host's hold, or the fleet's, ends. */
  readonly held_until?: string;
  /** The host's guests for which no other host would have enough memory. */
  readonly no_room_for?: { readonly guests: number; readonly largest: string; readonly largest_bytes: number };
  readonly overbooked?: { readonly promised_bytes: number; readonly capacity_bytes: number };
  /** The shared storage of the guests that the host runs or may receive. Absent if it has none or is unreachable. */
  readonly stores?: readonly StoreItem[];
  readonly incarnation: number | null;
  readonly guests: number | null;
  /** Null if unknown, or if the host has no memory limit. */
  readonly memory_free_bytes: number | null;
  readonly memory_bytes: number | null;
  readonly cpus: number | null;
  readonly weight: number | null;
  readonly release: string | null;
  /**
   * What ends the host's guests if it hangs. `watchdog`: a device resets it. `unguarded`: nothing does, so its guests
   * fail over only after a power fence or `confirm-dead`. `none`: it has `watchdog: none`. `outdated`: its release
   * neither states nor honors a guard. Absent if unknown, and for a host that runs no guests.
   */
  readonly guard?: "watchdog" | "unguarded" | "none" | "outdated";
  /** A fence device can switch the unguarded host off. */
  readonly power_fence?: true;
  readonly policy_digest: string | null;
  readonly policy_problem?: string;
  readonly config_number: number | null;
  readonly profile: string | null;
  readonly degraded: readonly string[];
  /** The host's wall clock minus the responding host's, rounded to whole seconds, the precision of its report. */
  readonly clock_offset_seconds: number | null;
  readonly addresses: readonly string[];
  readonly age_seconds: number | null;
}

/** A mount, pool, cluster or device, with the result of one host's last probe. */
export interface StoreItem {
  readonly name: string;
  /** `hangs`: I/O blocks or fails. `lacks`: the store is not set up on that host. `unknown`: it cannot be probed. */
  readonly state: "responds" | "hangs" | "lacks" | "unknown";
  readonly reason?: string;
}

export interface ClaimItem {
  readonly guest: string;
  /** Null if the claim was released. */
  readonly owner: string | null;
  readonly owner_state: string;
  readonly incarnation: number;
  readonly epoch: number;
  readonly run_id: string;
  readonly next?: string;
  readonly mode: "quorum" | "gossip" | null;
  /** The source of this claim: the voters' registers as this host knows them, or a host's gossip. */
  readonly said_by: string;
  readonly phase: string | null;
  readonly reason: string | null;
  readonly age_seconds: number;
}

/** A network of the responding host. Networks are local to their host and are not gossiped. */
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

export interface PromiseItem {
  readonly name: string;
  readonly kind: string;
  readonly type: string;
  readonly state: string;
  readonly class: string;
  readonly holds_here: boolean;
  /** The hosts that report being eligible to run the guest. Only for guest promises. */
  readonly holds_on: readonly string[];
  /**
   * The outcome in the responding host's last convergence run; null before the first. A guest that should run but runs
   * nowhere is `failed`, even if convergence cannot repair that.
   */
  readonly outcome: string | null;
  readonly reason: string;
  /** A short description of where the guest is. */
  readonly now: string;
  readonly pending: readonly { readonly what: string; readonly why: string; readonly tag: string }[];
  readonly place: string;
  readonly age_seconds: number | null;
}
