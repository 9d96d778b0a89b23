/** API items of backups. They are sent as JSON, so their field names are fixed. */

export interface BackupItem {
  /** The guest's name at that time. */
  readonly guest: string;
  readonly name: string;
  readonly created_at: string;
  readonly kind: "full" | "incremental";
  /** What its own files take. */
  readonly bytes: number;
  /** `unverified`: its digests have not been compared since it was written. `suspect`: it may lack some writes. */
  readonly state: "verified" | "unverified" | "suspect" | "damaged";
  readonly problem: string | null;
  readonly guest_id: string | null;
  /** Release 0.5.0 has made it, and nothing shows for which guest. It never expires, and is restored only by its name. */
  readonly in_doubt: boolean;
  /** False if the guest was deleted, or another one has its name now. */
  readonly of_present_guest: boolean;
  /** The present name of the guest, if it has been renamed since. */
  readonly renamed_to?: string | undefined;
  readonly left_out: readonly string[];
  readonly path: string;
}

export interface CoverageItem {
  readonly guest: string;
  readonly id: string | null;
  /** Why the guest gets no scheduled backups. */
  readonly excluded: string | null;
}

export interface GuestBackupItem {
  readonly guest: string;
  /** `pending`: its first backup is not due yet. `unknown`: no host reports on it. */
  readonly state: "good" | "pending" | "overdue" | "failed" | "excluded" | "unknown";
  /** The time of its last good backup. */
  readonly last_at: string | null;
  /** Why it is excluded, or why its last backup has failed. */
  readonly reason: string | null;
  readonly damage: string | null;
  /** True if a good backup is newer than the damaged one. */
  readonly damage_replaced: boolean;
  readonly left_out: string | null;
}

export interface BackupStatus {
  readonly guests: readonly GuestBackupItem[];
  /** The hosts that cannot use the directory. */
  readonly problems: readonly Readonly<Record<"host" | "reason", string>>[];
  /** The hosts on which other users than root can read the backups, unless the set-up has accepted that. */
  readonly exposed_on: readonly string[];
}

export interface FormerGuestItem {
  /** Its last name. */
  readonly name: string;
  readonly id: string;
  /** The host on which it last ran. */
  readonly host: string | null;
  readonly kept_disks: readonly string[];
  /** Null if the backup storage cannot be read. */
  readonly backups: number | null;
  readonly last_backup_at: string | null;
}
