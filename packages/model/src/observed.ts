/**
 * libvirt's `virDomainState` by name, plus `unknown`: the guest exists or may exist, but the driver cannot determine
 * its state. An unknown guest may be running, so it is never treated as absent or off. It may also be dead, so it is
 * never reported as running.
 */
export type DomainState =
  | "running"
  | "blocked"
  | "paused"
  | "shutting-down"
  | "shutoff"
  | "crashed"
  | "pm-suspended"
  | "unknown";

/**
 * Reason why a domain is not running.
 * - Paused: `io-error`, `crashed` (kept by `on_crash=preserve`), `watchdog` (the action of the guest's watchdog
 *   device), `job` (a save, snapshot or migration is in progress), `halted` (KVM cannot continue executing the guest).
 * - Off: `crashed`, `destroyed`, `saved` (its memory is in a file), `shutdown` (it powered itself off).
 */
export type DomainCause = "io-error" | "crashed" | "watchdog" | "job" | "halted" | "destroyed" | "saved" | "shutdown";

export interface ObservedDomain {
  readonly name: string;
  /** Lower-case, with dashes. */
  readonly uuid: string;
  readonly state: DomainState;
  /** Reason why the state is `unknown`, as a sentence that quotes the hypervisor's message. */
  readonly unknownReason?: string;
  /** False for a transient domain, which disappears when it stops. */
  readonly persistent: boolean;
  readonly autostart: boolean;
  /** Whether a managed save image exists. If so, the next start restores memory instead of booting. */
  readonly managedSave: boolean;
  /** Live values of an active domain, configured ones otherwise. */
  readonly vcpus: { readonly current: number; readonly maximum: number };
  readonly memoryKib: { readonly current: number; readonly maximum: number };
  /** Reason for the current state. Absent if the reason is irrelevant or the hypervisor does not report it. */
  readonly cause?: DomainCause;
  /** Changes with each start. Absent while the domain is off, and on hypervisors without such IDs. */
  readonly run?: number;
}

export interface ObservedNetwork {
  readonly name: string;
  readonly uuid: string;
  readonly active: boolean;
  readonly persistent: boolean;
  readonly autostart: boolean;
  /** Set for a network that is active as long as it exists, such as a vSphere switch. @default false */
  readonly alwaysActive?: true;
}

/** Memory that a hypervisor has for guests. The total is the free memory plus the memory that guests use. */
export interface GuestMemory {
  readonly freeKib: number;
  readonly totalKib: number;
}

export interface Observation {
  readonly domains: readonly ObservedDomain[];
  readonly networks: readonly ObservedNetwork[];
  /** Absent if guests allocate memory from the host kernel, whose own figures are more accurate. */
  readonly memory?: GuestMemory;
}

/** Whether a hypervisor process exists, or may exist, for a domain in this state. */
export function isActive(state: DomainState): boolean {
  return state !== "shutoff" && state !== "crashed";
}

export function whyUnknown({ unknownReason }: Pick<ObservedDomain, "unknownReason">): string {
  return unknownReason?.replace(/\.$/, "") ?? "the hypervisor gives no reason";
}
