/**
 * libvirt's `virDomainState`, by name, and `unknown`: the guest exists or may exist, and the driver cannot tell its state.
 * An unknown guest may be running, so it is never treated as absent or off; it may be dead, so it is never reported as running.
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
 * Why a domain does not run. Paused: `io-error`, `crashed` (and kept by `on_crash=preserve`), `watchdog` (its own device's action), `job` (a save, snapshot or migration is
 * under way), `halted` (KVM cannot execute it any further). Off: `crashed`, `destroyed`, `saved` (its memory is in a file), `shutdown` (it powered itself off).
 */
export type DomainCause = "io-error" | "crashed" | "watchdog" | "job" | "halted" | "destroyed" | "saved" | "shutdown";

/** What one bulk call and the list flags say of a domain, promised or not. */
export interface ObservedDomain {
  readonly name: string;
  /** Lower-case, with dashes. */
  readonly uuid: string;
  readonly state: DomainState;
  /** Why the state is `unknown`: a sentence with the hypervisor's own words. */
  readonly unknownReason?: string;
  /** False for a transient domain: it vanishes when it stops. */
  readonly persistent: boolean;
  readonly autostart: boolean;
  /** A managed save image exists: the next start restores memory instead of booting. */
  readonly managedSave: boolean;
  /** Live values of an active domain, configured ones otherwise. */
  readonly vcpus: { readonly current: number; readonly maximum: number };
  readonly memoryKib: { readonly current: number; readonly maximum: number };
  /** Why it is in this state, where that matters; absent where it does not, or where the hypervisor does not tell. */
  readonly cause?: DomainCause;
  /** The hypervisor's number of this run: another start has another one. Absent where it has none, and while it is off. */
  readonly run?: number;
}

/** What the list calls say of a virtual network. */
export interface ObservedNetwork {
  readonly name: string;
  readonly uuid: string;
  readonly active: boolean;
  readonly persistent: boolean;
  readonly autostart: boolean;
  /** It is active for as long as it is there, as a switch of vSphere is. @default false */
  readonly alwaysActive?: true;
}

/** Memory that a hypervisor has for guests: what is left, and that with what they have. */
export interface GuestMemory {
  readonly freeKib: number;
  readonly totalKib: number;
}

/** One hypervisor connection at one moment. */
export interface Observation {
  readonly domains: readonly ObservedDomain[];
  readonly networks: readonly ObservedNetwork[];
  /** Absent where guests take theirs from the host's kernel, which knows best. */
  readonly memory?: GuestMemory;
}

/** Whether a hypervisor process exists, or may exist, for a domain in this state. */
export function isActive(state: DomainState): boolean {
  return state !== "shutoff" && state !== "crashed";
}

/** Why the state of an `unknown` domain cannot be told, as a clause without a final period. */
export function whyUnknown({ unknownReason }: Pick<ObservedDomain, "unknownReason">): string {
  return unknownReason?.replace(/\.$/, "") ?? "the hypervisor gives no reason";
}
