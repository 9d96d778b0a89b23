/** Why a guest cannot move while it runs, and what would change that. */
export interface Obstacle {
  readonly why: string;
  readonly remedy: string;
}

/** One disk or medium of a running guest. */
export interface RunningDisk {
  /** As the guest has it: `vda`. */
  readonly target: string;
  /** Of the file or device. Disks that the hypervisor reaches over the network are not listed. */
  readonly path: string;
  readonly format: string;
  /** `shared`: other guests write on it too. */
  readonly access: "read" | "write" | "shared";
  readonly encrypted: boolean;
  readonly capacityBytes: number;
  /** Images below it, topmost first. */
  readonly backing: readonly string[];
}

/** A guest as it runs at the source. */
export interface RunningGuest {
  readonly xml: string;
  /** For its next start; absent where it is transient. */
  readonly definition?: string | undefined;
  readonly memoryBytes: number;
  readonly disks: readonly RunningDisk[];
}

/** What both ends of one migration must agree on. */
export interface MigrationTerms {
  /** Targets of the disks that are copied. */
  readonly copied: readonly string[];
  /** Both hosts have a disk that the hypervisor takes for this host's alone. */
  readonly vouched: boolean;
  /** MiB/s; 0 is no limit. */
  readonly bandwidth: number;
  readonly maxPauseMs: number;
  readonly autoConverge: boolean;
  readonly postCopy: boolean;
}

/** Paths of the unix sockets that the source's hypervisor connects to, and the destination's listens on. */
export type MigrationSockets = Readonly<Record<"memory" | "disks", string>>;

/** Bytes of one kind. Memory that the guest changes is sent again, so `sent` may pass `total`. */
export interface Amount {
  readonly total: number;
  readonly left: number;
  readonly sent: number;
}

/** How far a migration is. */
export interface MigrationProgress {
  readonly memory: Amount;
  readonly disks: Amount;
  /** How much auto-converge slows the guest down. */
  readonly throttlePercent: number;
}

/** The source's end. Cookies are the hypervisor's own words to the other end. */
export interface Sending {
  readonly xml: string;
  readonly cookie: string;
  /** Resolves when the guest stands still here. Where it rejects, the guest runs on. */
  send(cookie: string): Promise<{ readonly cookie: string; readonly postCopy: boolean }>;
  startPostCopy(): Promise<void>;
  /** In post-copy: the link has failed, and the hypervisor would wait for another one for ever. */
  isCut(): Promise<boolean>;
  /** Ends the copy here. */
  confirm(cookie: string): Promise<void>;
  /** After `send`: the guest runs on here. */
  takeBack(): Promise<void>;
}

/** The destination's end. */
export interface Receiving {
  readonly cookie: string;
  /** Resolves when the copy is whole. It stays paused unless `run`: then it executes at once, as post-copy needs. */
  finish(cookie: string, run: boolean): Promise<string>;
}

/** One guest at one hypervisor, for the time of a check or a move. Methods throw what the hypervisor says. */
export interface GuestMover {
  describe(): Promise<RunningGuest>;
  /** What ties the guest to this host. */
  obstacleToLeave(): Promise<Obstacle | undefined>;
  /** What this host lacks for a guest that runs as `xml` says, disks aside. */
  obstacleToCome(xml: string): Promise<Obstacle | undefined>;
  /** Makes their folder. */
  sockets(): Promise<MigrationSockets>;
  /** An empty disk of that size and format. Fails where the path is taken. */
  makeDisk(disk: RunningDisk): Promise<void>;
  begin(terms: MigrationTerms): Promise<Sending>;
  prepare(terms: MigrationTerms, offer: MigrationOffer): Promise<Receiving>;
  /** Of whichever migration leads away from here; undefined while there is none. */
  progress(): Promise<MigrationProgress | undefined>;
  /** Whether the guest's process here has ended because it migrated. */
  hasLeft(): Promise<boolean>;
  abort(): Promise<void>;
  /** Ends the copy here, if there is one. */
  destroy(): Promise<void>;
  /** A copy that has not arrived whole ends with it. */
  close(): Promise<void>;
}

/** What the destination makes its copy of. */
export interface MigrationOffer {
  readonly xml: string;
  readonly cookie: string;
  readonly definition?: string | undefined;
}
