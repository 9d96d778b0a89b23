export interface Obstacle {
  readonly why: string;
  readonly remedy: string;
}

export interface RunningDisk {
  readonly target: string;
  /** Path of the file or device. Disks that the hypervisor reaches over the network are not listed. */
  readonly path: string;
  readonly format: string;
  /** `shared` means that other guests also write to the disk. */
  readonly access: "read" | "write" | "shared";
  readonly encrypted: boolean;
  readonly capacityBytes: number;
  /** The backing chain, topmost first. */
  readonly backing: readonly string[];
}

export interface RunningGuest {
  readonly xml: string;
  /** The persistent definition, which the next start uses. Absent for a transient guest. */
  readonly definition?: string | undefined;
  readonly memoryBytes: number;
  readonly disks: readonly RunningDisk[];
  readonly hasSnapshots?: boolean;
  /** The networks without an uplink on which other guests of this host run too. */
  readonly privateNetworks?: readonly string[];
}

/** Options on which both ends of a migration must agree. They are sent to the peer, so the field names are fixed. */
export interface MigrationOptions {
  /** Targets of the disks that are copied. */
  readonly copied: readonly string[];
  /** Confirms that a disk is shared although the hypervisor considers it local (`VIR_MIGRATE_UNSAFE`). */
  readonly vouched: boolean;
  /** Bandwidth limit in MiB/s; 0 means unlimited. */
  readonly bandwidth: number;
  readonly maxPauseMs: number;
  readonly autoConverge: boolean;
  readonly postCopy: boolean;
  /** If set, memory is sent over `channels` direct TCP connections instead of through the unix socket. */
  readonly direct?: { readonly channels: number } | undefined;
}

export interface DirectEndpoint {
  readonly address: string;
  readonly port: number;
}

/** Paths of the unix sockets that the source's hypervisor connects to, and the destination's listens on. */
export type MigrationSockets = Readonly<Record<"memory" | "disks", string>>;

/** Memory that the guest dirties is sent again, so `sent` may exceed `total`. */
export interface TransferBytes {
  readonly total: number;
  readonly left: number;
  readonly sent: number;
}

export interface MigrationProgress {
  readonly memory: TransferBytes;
  readonly disks: TransferBytes;
  readonly throttlePercent: number;
}

/** The source's side of a migration. Cookies are opaque data for the other side's hypervisor. */
export interface OutgoingMigration {
  readonly xml: string;
  readonly cookie: string;
  /** Resolves when the guest is transferred and paused on the source. If the call rejects, the guest keeps running. */
  send(cookie: string, direct?: DirectEndpoint): Promise<{ readonly cookie: string; readonly postCopy: boolean }>;
  startPostCopy(): Promise<void>;
  /** Whether the link has failed during post-copy. The hypervisor would then wait forever for a new link. */
  isPostCopyBroken(): Promise<boolean>;
  /** Completes the migration by destroying the source's copy of the guest. */
  confirm(cookie: string): Promise<void>;
  /** Cancels the migration after `send`; the guest resumes on the source. */
  cancel(): Promise<void>;
}

export interface IncomingMigration {
  readonly cookie: string;
  /** The hypervisor's ID of the guest's run on this host. */
  readonly run?: number;
  /** Resolves when the incoming copy is complete. The guest stays paused unless `run` is set, as post-copy requires. */
  finish(cookie: string, run: boolean): Promise<string>;
}

/** The metadata of a guest's backup checkpoints on one host. Their bitmaps are in the images and are never touched. */
export interface GuestCheckpoints {
  /** Returns the checkpoints as XML, parents first. */
  read(): Promise<readonly string[]>;
  forget(): Promise<void>;
  /** @returns false if `validate` finds a bitmap missing or broken; the checkpoint is still defined */
  redefine(xml: string, validate: boolean): Promise<boolean>;
}

/** Live migration of one guest at one hypervisor. Methods throw the hypervisor's errors. */
export interface MigrationDriver {
  readonly checkpoints?: GuestCheckpoints;
  describe(): Promise<RunningGuest>;
  /** Snapshots are no obstacle, but hide some of the others until they have been removed. */
  sourceObstacle(): Promise<Obstacle | undefined>;
  /** Returns what this host lacks to run a guest with the live definition `xml`. Disks are not checked. */
  destinationObstacle(xml: string): Promise<Obstacle | undefined>;
  /** Returns the hypervisor's version. Absent if the hypervisor does not support direct migration. */
  directVersion?(): Promise<number>;
  sockets(): Promise<MigrationSockets>;
  /** Creates an empty disk with the size and format of `disk`. Fails if the path exists. */
  createDisk(disk: RunningDisk): Promise<void>;
  begin(options: MigrationOptions): Promise<OutgoingMigration>;
  prepare(options: MigrationOptions, offer: MigrationOffer, direct?: DirectEndpoint): Promise<IncomingMigration>;
  /** Returns the progress of the guest's outgoing migration, whoever started it, or undefined if there is none. */
  progress(): Promise<MigrationProgress | undefined>;
  hasLeft(): Promise<boolean>;
  abort(): Promise<void>;
  destroy(): Promise<void>;
  /** Releases the driver, and destroys an incomplete incoming copy. */
  close(): Promise<void>;
}

export interface MigrationOffer {
  readonly xml: string;
  readonly cookie: string;
  readonly definition?: string | undefined;
  /** Called once `definition` is in place. No metadata can be changed after the migration has begun. */
  readonly onDefined?: () => Promise<void>;
}
