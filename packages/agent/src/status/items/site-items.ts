/** API items of shutdowns, maintenance and notifications. They are sent as JSON, so their field names are fixed. */
import type { MaintenanceSlot } from "@berth/claims";
import type { BackupStatus } from "./backup-items.ts";

export interface ShutdownItem {
  /** False if only this host is powering off. */
  readonly fleet: boolean;
  readonly poweroff: boolean;
  /** Seconds until the remaining guests are destroyed. Absent if each gets its configured time. */
  readonly remaining_seconds?: number;
  /** This host's guests, and the other hosts, that it still waits for. */
  readonly guests: readonly string[];
  readonly hosts: readonly string[];
  readonly complete: boolean;
}

/** The current or last run of `berth maintain`, and the hosts that wait for the slot. */
export interface MaintenanceItem extends Omit<MaintenanceSlot, "dueAtMs"> {
  readonly due: string;
  /** Why the run needs an operator: it has failed, or its step is overdue. */
  readonly problem?: string;
  readonly waiting: readonly string[];
}

export interface IncidentItem {
  readonly title: string;
  readonly cause: "failover" | "fault" | "maintenance" | "job" | "shutdown" | "routine";
  readonly start: string;
  readonly end: string;
  readonly guests_moved: number;
  readonly steps: readonly { readonly at: string; readonly level: string; readonly text: string }[];
}

export interface ReceiverItem {
  readonly kind: "mail" | "webhook" | "command" | "heartbeat";
  /** Describes the receiver without its secrets. */
  readonly target: string;
  /** Why the last delivery failed; null if it succeeded. */
  readonly problem: string | null;
}

export interface PoolItem {
  readonly name: string;
  /** As `berth pool add` takes it. */
  readonly source: string;
  /** False for a shared store that guests use, but that is no pool. Its name is then its source. */
  readonly declared: boolean;
  /** Null if it is for all hosts. */
  readonly hosts: readonly string[] | null;
  readonly size_bytes: number | null;
  readonly free_bytes: number | null;
  readonly problems: readonly string[];
}

export interface VolumeItem {
  readonly name: string;
  /** The guest whose state record names the volume. */
  readonly guest: string | null;
  /** The fleet that has created it. */
  readonly owner?: "this-fleet" | "other-fleet" | "unknown";
  /** The guest that the volume's mark names. A volume of release 0.4.0 names none. */
  readonly created_for?: string | null;
}

/** The fields of the status. Each is absent if it does not apply. */
export interface SiteStatus {
  readonly shutdown?: ShutdownItem;
  /** The voters that have powered off although the quorum needed them. */
  readonly quorum_left_with?: readonly string[];
  readonly maintenance?: MaintenanceItem;
  readonly broken_rules?: readonly Readonly<Record<"guest" | "host" | "rule", string>>[];
  /** Hosts that placement avoids for a guest, although they may run it. */
  readonly avoided_hosts?: readonly Readonly<Record<"guest" | "host" | "reason", string>>[];
  /** Commands that a host executes when it returns. */
  readonly stored_orders?: readonly Readonly<Record<"host" | "command" | "operator", string>>[];
  readonly pools?: readonly PoolItem[];
  /** Absent unless backups are set up. */
  readonly backups?: BackupStatus;
  readonly failing_receivers?: readonly ReceiverItem[];
}
