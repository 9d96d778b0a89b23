import type { Observation } from "@berth/model";
import type { Step } from "@berth/planner";
import type { GuestProbes } from "./guest-probes.ts";

/** Which of libvirt's two definitions of an active domain or network: what runs now, or what the next start uses. */
export type XmlView = "active" | "inactive";

export interface XmlOptions {
  /** Names whose XML must be no older than the last poll: not every change of a definition raises an event. @default none */
  readonly fresh?: ReadonlySet<string>;
}

/** XML texts by name. A name that vanished meanwhile is in neither map. */
export interface XmlResults {
  readonly texts: ReadonlyMap<string, string>;
  /** The hypervisor's error for each name that it refused. */
  readonly refused: ReadonlyMap<string, string>;
  /** Names whose XML lacks its passwords and cookies, because no privileged connection was available. @default none */
  readonly redacted?: ReadonlySet<string>;
}

/** A definition as the hypervisor normalises it, or its reason for rejecting it. */
export type ReadDefinition = { readonly xml: string } | { readonly refused: string };

export interface StepConcurrency {
  /** Starts and all other changes, which are CPU-bound. */
  readonly changes: number;
  /** Stops: they wait, for the guest or for libvirt's polling, and cost next to nothing. */
  readonly stops: number;
}

export interface PollOptions {
  readonly sizes?: boolean;
  readonly skipMonitor?: boolean;
  readonly brief?: boolean;
}

/** Raised for changes by Berth and by others. */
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

/** One hypervisor connection. Every driver passes the contract suite in `packages/agent/test/drivers/hypervisor-contract.ts`. */
export interface Hypervisor {
  /** The URI that was opened, for messages. */
  readonly uri: string;
  readonly concurrency: StepConcurrency;
  /** False once the connection is lost: every call then fails, and a new connection must be opened. */
  readonly alive: boolean;
  /** Absent if the hypervisor cannot look into its guests. */
  readonly guestProbes?: GuestProbes;
  /**
   * All domains and networks, promised or not, in a constant number of calls. Sizes that the bulk call lacks are 0, for unknown.
   *
   * `sizes` queries each domain for them. `skipMonitor` queries no guest's process, so that one which hangs cannot block the poll;
   * sizes are then unknown. `brief` does the same, for frequent polls: only presence and state are current, the rest may be from the
   * last full poll.
   */
  observe(options?: PollOptions): Promise<Observation>;
  /**
   * The XML of the named domains. A transient domain has one definition for both views. What is refused for one name
   * does not concern the others.
   */
  domainXml(names: readonly string[], view: XmlView, options?: XmlOptions): Promise<XmlResults>;
  networkXml(names: readonly string[], view: XmlView, options?: XmlOptions): Promise<XmlResults>;
  /** The XML that the hypervisor would return for this domain or network if it were defined. Some drivers define it briefly to find out. */
  readDefinition(xml: string): Promise<ReadDefinition>;
  existingVolumes(paths: readonly string[]): Promise<ReadonlySet<string>>;
  /** Virtual sizes of the disks at these absolute paths. Unknown ones are omitted. */
  volumeBytes(paths: readonly string[]): Promise<ReadonlyMap<string, number>>;
  /** Those of the disk images at these absolute paths that boot with UEFI only. One that cannot be read is not among them. */
  efiImages(paths: readonly string[]): Promise<ReadonlySet<string>>;
  /** Describes the disks whose I/O errors have paused a domain. Absent if the hypervisor does not report them. */
  failedDisks?(name: string): Promise<readonly string[]>;
  /** Advances the clock of a guest that is behind after a pause, if it has a guest agent. Returns at once, and delays no other call. */
  correctClock?(name: string): void;
  /** Asks a running guest to reboot, or resets it with `force`. It keeps its process, and a paused guest stays paused. */
  reboot?(name: string, force: boolean): Promise<void>;
  capabilitiesXml(): Promise<string>;
  /**
   * Carries out exactly this step, and returns when its effect is there. A step whose effect is there already succeeds,
   * so that a pass may be repeated after a crash. Apart from `reboot`, the only method that changes anything.
   *
   * @param mayBegin - called in the last moment before a guest is resumed or woken, after everything that may take time; what
   * it throws is thrown, and nothing was done
   * @throws AgentError NOT_FOUND, OPERATION_INVALID, XML_INVALID, OPERATION_FAILED, HYPERVISOR_LOST, ABORTED
   */
  perform(step: Step, signal?: AbortSignal, mayBegin?: () => void): Promise<void>;
  /** Returns a function that unsubscribes. */
  onLifecycle(listener: (event: LifecycleEvent) => void): Promise<() => void>;
  /** Calls back when a domain's definition may have changed without a lifecycle event, as in a snapshot or a block job. Ends with the connection. */
  onDefinitionChange?(listener: (domain: string) => void): void;
  close(): Promise<void>;
}
