/** Why a guest cannot be migrated live. */
export interface Obstacle {
  readonly why: string;
  readonly remedy: string;
}

export interface RunningDisk {
  /** The guest's device name, such as `vda`. */
  readonly target: string;
  /** Of the file or device. Disks that the hypervisor reaches over the network are not listed. */
  readonly path: string;
  readonly format: string;
  /** `shared`: other guests write on it too. */
  readonly access: "read" | "write" | "shared";
  readonly encrypted: boolean;
  readonly capacityBytes: number;
  /** The backing chain, topmost first. */
  readonly backing: readonly string[];
}

export interface RunningGuest {
  readonly xml: string;
  /** For its next start; absent where it is transient. */
  readonly definition?: string | undefined;
  readonly memoryBytes: number;
  readonly disks: readonly RunningDisk[];
}

/** What both ends of one migration must agree on. */
export interface MigrationOptions {
  /** Targets of the disks that are copied. */
  readonly copied: readonly string[];
  /** A disk is shared although the hypervisor considers it local (`VIR_MIGRATE_UNSAFE`). The name is part of the wire protocol. */
  readonly vouched: boolean;
  /** MiB/s; 0 is no limit. */
  readonly bandwidth: number;
  readonly maxPauseMs: number;
  readonly autoConverge: boolean;
  readonly postCopy: boolean;
  /** Memory travels over this many TCP connections between the hypervisors, instead of through the unix socket. */
  readonly direct?: { readonly channels: number } | undefined;
}

/** Where the destination's hypervisor listens in a direct migration. */
export interface DirectEndpoint {
  readonly address: string;
  readonly port: number;
}

/** Paths of the unix sockets that the source's hypervisor connects to, and the destination's listens on. */
export type MigrationSockets = Readonly<Record<"memory" | "disks", string>>;

/** Bytes of one kind. Memory that the guest changes is sent again, so `sent` may pass `total`. */
export interface TransferBytes {
  readonly total: number;
  readonly left: number;
  readonly sent: number;
}

export interface MigrationProgress {
  readonly memory: TransferBytes;
  readonly disks: TransferBytes;
  /** How much auto-converge slows the guest down. */
  readonly throttlePercent: number;
}

/** The source's side of a migration. Cookies are opaque data for the other side's hypervisor. */
export interface OutgoingMigration {
  readonly xml: string;
  readonly cookie: string;
  /** Resolves when the guest is paused here. If it rejects, the guest keeps running. */
  send(cookie: string, direct?: DirectEndpoint): Promise<{ readonly cookie: string; readonly postCopy: boolean }>;
  startPostCopy(): Promise<void>;
  /** In post-copy: the link has failed, and the hypervisor would wait for another one for ever. */
  isPostCopyBroken(): Promise<boolean>;
  /** Ends the copy here. */
  confirm(cookie: string): Promise<void>;
  /** Cancels after `send`: the guest resumes here. */
  cancel(): Promise<void>;
}

export interface IncomingMigration {
  readonly cookie: string;
  /** Resolves when the copy is complete. It stays paused unless `run` is set, as post-copy requires. */
  finish(cookie: string, run: boolean): Promise<string>;
}

/** The metadata of a guest's backup checkpoints on one host. Their bitmaps are in the images and are never touched. */
export interface GuestCheckpoints {
  /** As XML, parents first. */
  read(): Promise<readonly string[]>;
  forget(): Promise<void>;
  /** @returns false where `validate` finds a bitmap missing or broken; the checkpoint is defined all the same */
  redefine(xml: string, validate: boolean): Promise<boolean>;
}

/** Live migration of one guest at one hypervisor. Methods throw the hypervisor's errors. */
export interface MigrationDriver {
  /** Absent where the hypervisor has none. */
  readonly checkpoints?: GuestCheckpoints;
  describe(): Promise<RunningGuest>;
  sourceObstacle(): Promise<Obstacle | undefined>;
  /** What this host lacks for a guest that runs as `xml` says, disks aside. */
  destinationObstacle(xml: string): Promise<Obstacle | undefined>;
  /** The hypervisor's version. Absent where it has no direct transport. */
  directVersion?(): Promise<number>;
  /** Creates the sockets' directory. */
  sockets(): Promise<MigrationSockets>;
  /** An empty disk of that size and format. Fails where the path is taken. */
  makeDisk(disk: RunningDisk): Promise<void>;
  begin(terms: MigrationOptions): Promise<OutgoingMigration>;
  prepare(terms: MigrationOptions, offer: MigrationOffer, direct?: DirectEndpoint): Promise<IncomingMigration>;
  /** Of any outgoing migration; undefined if there is none. */
  progress(): Promise<MigrationProgress | undefined>;
  /** Whether the guest's process here has ended because it migrated. */
  hasLeft(): Promise<boolean>;
  abort(): Promise<void>;
  /** Ends the copy here, if there is one. */
  destroy(): Promise<void>;
  /** Also destroys an incomplete incoming copy. */
  close(): Promise<void>;
}

/** What the destination creates its copy from. */
export interface MigrationOffer {
  readonly xml: string;
  readonly cookie: string;
  readonly definition?: string | undefined;
}
