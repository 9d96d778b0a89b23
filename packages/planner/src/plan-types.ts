/** The planner reads no clock and no file: the caller fetches what `neededXml` lists, and calls `plan` once. */
import type { ComparisonCache } from "@berth/domain-xml";
import type { EnvironmentPromise, Observation, Outcome, Ownership } from "@berth/model";
import type { DefinitionRecords } from "./applied-definition.ts";
import type { Disturbance, Step } from "./step.ts";

/** Configuration that affects plans but is not part of any promise. */
export interface PlannerSettings {
  /** Time to power off before a guest is destroyed. @default 60 s, and longer while the guest writes */
  readonly shutdownTimeoutMs?: number | undefined;
  /** The goal of `create` and `running` where the guest may not run. @default "down", which frees the host's memory */
  readonly notOwnedState: "down" | "suspended";
  /** Absolute path for the disks of guests built from resources. @default "/var/lib/libvirt/images", as in libvirt */
  readonly volumeDirectory: string;
  /** vSphere datastore for the disks of guests built from resources. @default "datastore1", as on a new ESX host */
  readonly datastore: string;
  /** Mixed into derived UUIDs and MAC addresses, so that two fleets on one network differ. @default "" */
  readonly identitySeed: string;
  readonly scsiReservations?: boolean | undefined;
}

export const defaultPlannerSettings: PlannerSettings = {
  notOwnedState: "down",
  volumeDirectory: "/var/lib/libvirt/images",
  datastore: "datastore1",
  identitySeed: "",
};

/** Ownership by guest name. A guest without an entry has no owner yet, and is neither started nor stopped. */
export type OwnershipMap = ReadonlyMap<string, Ownership>;

/** Names whose persistent (`inactive`) and live (`active`) XML the planner needs. */
export interface XmlNames {
  readonly inactive: readonly string[];
  readonly active: readonly string[];
}

export interface NeededXml {
  readonly domains: XmlNames;
  readonly networks: XmlNames;
  /** Absolute paths of disks whose existence must be checked. */
  readonly volumes: readonly string[];
  /** Absolute paths of new guests' boot images, which must be checked for whether they need UEFI. */
  readonly images: readonly string[];
  /** Whether the host's capabilities are needed, to build a guest. */
  readonly capabilities: boolean;
  /** Cloud launch requests by guest name, for the driver to complete. */
  readonly requests: ReadonlyMap<string, string>;
}

/** XML by view and name. A name that no longer exists is omitted. */
export interface XmlTexts {
  readonly inactive: ReadonlyMap<string, string>;
  readonly active: ReadonlyMap<string, string>;
  /** The hypervisor's error for each existing name whose XML it refused to return. @default none */
  readonly refused?: ReadonlyMap<string, string>;
  /** Names whose XML lacks passwords and cookies. A definition derived from that XML would lose them. @default none */
  readonly redacted?: ReadonlySet<string>;
}

export interface FetchedXml {
  readonly domains: XmlTexts;
  readonly networks: XmlTexts;
  readonly existingVolumes: ReadonlySet<string>;
  /** Virtual disk sizes in bytes, by path. @default unknown */
  readonly volumeBytes?: ReadonlyMap<string, number>;
  /** The requested images that boot only with UEFI. @default none */
  readonly efiImages?: ReadonlySet<string>;
  /** By guest: what this host lacks to start it if its external changes were reverted. @default nothing */
  readonly revertObstacles?: ReadonlyMap<string, string>;
  /** The completed {@link NeededXml.requests}, or the reason why each could not be completed. @default none */
  readonly requests?: ReadonlyMap<string, { readonly xml: string } | { readonly refused: string }>;
  /** The applied and normalized definitions. @default none */
  readonly definitions?: { readonly domains: DefinitionRecords; readonly networks: DefinitionRecords };
}

export interface PlanInput {
  /** The promises whose type this hypervisor connection serves, in policy order. */
  readonly promises: readonly EnvironmentPromise[];
  readonly ownership: OwnershipMap;
  readonly observation: Observation;
  readonly xml: FetchedXml;
  /** libvirt's host capabilities, if {@link NeededXml.capabilities} requested them. */
  readonly capabilitiesXml?: string;
  readonly settings: PlannerSettings;
  /** Caches comparisons; keep one per connection. Without it, each convergence run compares everything again. */
  readonly cache?: ComparisonCache;
}

/** `unchanged` means that the guest is neither started nor stopped, as when its owner is unknown. */
export type Goal = "running" | "suspended" | "down" | "deleted" | "unchanged" | "active" | "inactive";

/** A difference that this plan does not apply to the running guest or network. */
export interface PendingChange {
  /** The difference, such as `vcpu: 4 wanted, 2 now`. */
  readonly what: string;
  readonly why: string;
  /** What it takes for the change to take effect. */
  readonly tag: Disturbance;
}

/** A part that no longer matches policy and is left as it is. A restart does not help: policy must be updated. */
export interface PolicyDrift {
  /** The difference, such as `vda is on /ssd/db.img, not on /hdd/db.img`. */
  readonly what: string;
  readonly remedy: string;
}

export interface PlanFailure {
  readonly code: PlanFailureCode;
  readonly message: string;
}

/**
 * Why a promise cannot be planned:
 * - `NAME_UNUSABLE`: the name is not a valid guest name.
 * - `NO_DEFINITION`: the guest or network is absent, and the promise does not define it.
 * - `SPEC_INVALID`: the promise's XML cannot be used.
 * - `UUID_MISMATCH`: the promise states a different UUID than the hypervisor.
 * - `CONFLICTING_PROMISES`: another promise is about the same name.
 * - `XML_NOT_FETCHED`: the hypervisor refused the XML, or the object disappeared after the poll.
 * - `OBSERVED_XML_INVALID`: libvirt's XML cannot be parsed.
 * - `NEEDS_SPEC`: a guest of this type cannot be built from resources alone.
 * - `CAPABILITIES_UNUSABLE`: the host's capabilities offer no suitable guest type.
 * - `DISK_MISSING`: the guest may have run with a disk that is missing here.
 * - `NETWORK_CANNOT_BE_SUSPENDED`: a network is promised to be suspended.
 * - `NETWORK_NEEDS_RESTART`: libvirt cannot give an active network the entries that are promised.
 * - `STATE_UNKNOWN`: the hypervisor cannot determine the guest's state.
 */
export type PlanFailureCode =
  | "NAME_UNUSABLE"
  | "NO_DEFINITION"
  | "SPEC_INVALID"
  | "UUID_MISMATCH"
  | "CONFLICTING_PROMISES"
  | "XML_NOT_FETCHED"
  | "OBSERVED_XML_INVALID"
  | "NEEDS_SPEC"
  | "CAPABILITIES_UNUSABLE"
  | "DISK_MISSING"
  | "STATE_UNKNOWN"
  | "NETWORK_NEEDS_RESTART"
  | "NETWORK_CANNOT_BE_SUSPENDED";

/** The plan for one promise. It is printed as JSON, so its field names are fixed. */
export interface PromisePlan {
  readonly promise: EnvironmentPromise;
  /** Networks start (0), guests stop (1), start or change (2), networks stop (3). A stage's items are independent. */
  readonly stage: 0 | 1 | 2 | 3;
  readonly goal: Goal;
  /** The goal on this host for output, such as `down, because class web1_host is not defined here`. */
  readonly here: string;
  /** The observed state for output, such as `absent`, `off` or `paused (transient)`. */
  readonly from: string;
  /** The steps in order; the first failure ends the item. Empty if there is nothing to do, or if `failure` is set. */
  readonly steps: readonly Step[];
  /** Set by `action_policy`: the steps are only reported, and never performed. */
  readonly withheld?: "warn" | "nop";
  readonly pending: readonly PendingChange[];
  readonly drift?: readonly PolicyDrift[];
  /** The policy's definition that is in effect once the steps are done. It is recorded with the resulting XML. */
  readonly inForce?: string;
  readonly failure?: PlanFailure;
  /** Why the promise fails even if all its steps succeed. */
  readonly unmet?: PlanFailure;
  /** The outcome to report if `steps` is empty. */
  readonly outcomeWithoutSteps: Extract<Outcome, "kept" | "failed">;
  readonly warnings: readonly string[];
}

/** The plan for one hypervisor connection. It is printed as JSON, so the field names of everything in it are fixed. */
export interface Plan {
  /** Ordered by stage, then by policy order. */
  readonly items: readonly PromisePlan[];
}
