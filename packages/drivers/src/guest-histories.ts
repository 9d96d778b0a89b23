/** The metadata of a guest's snapshots and backup checkpoints. Their data is in the images, and is never touched. */
export interface PackedHistory {
  /** Empty if the guest has neither. */
  readonly packed: string;
  /** The images that the guest would write to after a revert to one of its internal snapshots. */
  readonly revertsTo: readonly string[];
}

export interface GuestJobs {
  /** Such as `a backup`. Undefined if no job keeps the guest from migrating. */
  readonly name: string | undefined;
  readonly isCommitting: boolean;
  readonly backupFiles: readonly string[];
}

export interface GuestHistories {
  /** Undefined if there is no such domain. */
  read(guest: string): Promise<PackedHistory | undefined>;
  /** Returns one XML document for each snapshot and checkpoint, by a name such as `snapshot NAME`. */
  documents(packed: string): ReadonlyMap<string, string>;
  /** `replace` also removes what `packed` lacks. */
  install(guest: string, packed: string, how: "add" | "replace"): Promise<void>;
  /** Removes the snapshots that `packed` has. */
  forgetSnapshots(guest: string, packed: string): Promise<void>;
  /** Never waits for the guest's process. Undefined if the guest is off. */
  jobs(guest: string): GuestJobs | undefined;
}
