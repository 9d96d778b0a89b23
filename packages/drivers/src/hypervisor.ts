import type { Observation, ObservedDomain } from "@berth/model";
import type { Step } from "@berth/planner";
import type { GuestHistories } from "./guest-histories.ts";
import type { GuestProbes } from "./guest-probes.ts";

/** Which of libvirt's two definitions of an active domain or network: what runs now, or what the next start uses. */
export type XmlView = "active" | "inactive";

export interface XmlOptions {
  /** Names whose XML must be no older than the last poll, since not every change raises an event. @default none */
  readonly fresh?: ReadonlySet<string>;
}

export interface XmlResults {
  readonly texts: ReadonlyMap<string, string>;
  /** The hypervisor's error for each name that it refused. */
  readonly refused: ReadonlyMap<string, string>;
  /** Refused names that are known to have no definition, such as Xen domains created with xl. @default none */
  readonly withoutDefinition?: ReadonlySet<string>;
  /** Names whose XML lacks its passwords and cookies, because no privileged connection was available. @default none */
  readonly redacted?: ReadonlySet<string>;
}

/** A definition as the hypervisor normalizes it, or the hypervisor's reason for rejecting it. */
export type ReadDefinition = { readonly xml: string } | { readonly refused: string };

export interface StepConcurrency {
  /** Maximum number of concurrent starts and other changes, which are CPU-bound. */
  readonly changes: number;
  /** Limit on concurrent stops, which cost almost nothing: they mostly wait for the guest or libvirt's polling. */
  readonly stops: number;
}

export interface PollOptions {
  readonly sizes?: boolean;
  readonly skipMonitor?: boolean;
  readonly brief?: boolean;
}

/** A change of a domain's state, whether Berth or something else caused it. */
export interface LifecycleEvent {
  readonly domain: string;
  readonly uuid: string;
  readonly change:
    | "defined"
    | "undefined"
    | "started"
    | "suspended"
    | "resumed"
    | "stopped"
    | "shutdown"
    | "pm-suspended"
    | "crashed";
}

/** What a guest has used since its run began, and the memory that it takes now. What is unknown is absent. */
export interface GuestCounters {
  readonly cpuSeconds?: number;
  readonly memoryBytes?: number;
  readonly reads?: number;
  readonly writes?: number;
  readonly readBytes?: number;
  readonly writtenBytes?: number;
  readonly receivedBytes?: number;
  readonly sentBytes?: number;
}

/** Every driver passes the contract suite in `packages/agent/test/drivers/hypervisor-contract.ts`. */
export interface Hypervisor {
  readonly uri: string;
  readonly concurrency: StepConcurrency;
  /** False once the connection is lost: every call then fails, and a new connection must be opened. */
  readonly alive: boolean;
  /** Absent if the hypervisor cannot inspect its guests. */
  readonly guestProbes?: GuestProbes;
  /** Absent if Berth does not carry the hypervisor's snapshots from host to host. */
  readonly histories?: GuestHistories;
  /**
   * Lists all domains and networks, promised or not, in a constant number of calls. Sizes that the bulk call does not
   * return are 0, which means unknown.
   *
   * `sizes` queries each domain for its sizes. `skipMonitor` queries no guest's process, so that a hung process cannot
   * block the poll; sizes are then unknown. `brief` does the same and is meant for frequent polls: only presence and
   * state are current, and the other fields may come from the last full poll.
   */
  observe(options?: PollOptions): Promise<Observation>;
  /** A transient domain has one definition for both views. An error for one name does not affect the others. */
  domainXml(names: readonly string[], view: XmlView, options?: XmlOptions): Promise<XmlResults>;
  networkXml(names: readonly string[], view: XmlView, options?: XmlOptions): Promise<XmlResults>;
  /** Returns the XML as the hypervisor would report it once defined. Some drivers define it briefly to find out. */
  readDefinition(xml: string): Promise<ReadDefinition>;
  existingVolumes(paths: readonly string[]): Promise<ReadonlySet<string>>;
  /** Returns the virtual sizes of the disks at these absolute paths. Disks of unknown size are omitted. */
  volumeBytes(paths: readonly string[]): Promise<ReadonlyMap<string, number>>;
  /** Returns the absolute paths of the disk images that boot only with UEFI. Unreadable images are omitted. */
  efiImages(paths: readonly string[]): Promise<ReadonlySet<string>>;
  /** Describes the disks whose I/O errors have paused a domain. Absent if the hypervisor does not report them. */
  failedDisks?(name: string): Promise<readonly string[]>;
  /** The bytes that a running guest has written to its disks. Never rejects. Absent if the hypervisor has no count. */
  writtenBytes?(name: string): Promise<number | undefined>;
  /** The counters of active domains, by name. Never rejects, and delays no other call. Absent if there are none. */
  guestCounters?(domains: readonly ObservedDomain[]): Promise<ReadonlyMap<string, GuestCounters>>;
  /** Hides cloud-init secrets that other users can read. Returns the error for each domain for which that failed. */
  hideSecrets?(): Promise<ReadonlyMap<string, unknown>>;
  /** Advances the clock after a pause, if the guest has a guest agent. Returns at once and delays no other call. */
  correctClock?(name: string): void;
  /** `force` resets the guest instead of asking it. The guest keeps its process, and a paused guest stays paused. */
  reboot?(name: string, force: boolean): Promise<void>;
  capabilitiesXml(): Promise<string>;
  /**
   * Performs exactly this step, and resolves when it has taken effect. Steps are idempotent, so that a convergence run
   * can be repeated after a crash. Apart from `reboot` and `histories`, nothing else changes anything.
   *
   * @param mayBegin - called immediately before a guest is resumed, woken or started unpaused, after everything that
   * may take time; if it throws, the error propagates and the guest has not executed
   * @throws AgentError NOT_FOUND, OPERATION_INVALID, XML_INVALID, OPERATION_FAILED, HYPERVISOR_LOST, ABORTED
   */
  perform(step: Step, signal?: AbortSignal, mayBegin?: () => void): Promise<void>;
  onLifecycle(listener: (event: LifecycleEvent) => void): Promise<() => void>;
  /**
   * Calls `listener` when a domain's definition may have changed without a lifecycle event, as in a snapshot or a block
   * job. `isMerged` means that a commit has merged an overlay into its base. The subscription ends with the connection.
   */
  onDefinitionChange?(listener: (domain: string, isMerged?: boolean) => void): void;
  close(): Promise<void>;
}
