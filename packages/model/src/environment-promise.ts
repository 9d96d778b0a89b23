import type { GuestType, NetworkType } from "./environment-type.ts";
import type { GuestAttributeAt } from "./guest-attributes.ts";
import type { SourcePosition } from "./source-position.ts";

export interface EnvironmentSpec {
  /** The libvirt XML with all variables expanded. Empty if {@link problem} is set. */
  readonly xml: string;
  /** Absolute path of the file that the XML was read from. Absent for XML that is inline in the policy. */
  readonly path?: string;
  /**
   * Reason why the definition is unavailable on this host, such as a missing file. A promise that would define or start
   * the guest then fails; it must not fall back to a generated definition.
   */
  readonly problem?: string;
  readonly position: SourcePosition;
}

interface AttributeValues {
  readonly class: string;
  readonly int: number;
  readonly path: string;
  readonly spec: EnvironmentSpec;
  readonly text: string;
  readonly list: readonly string[];
}

type ValueOf<Row> = Row extends { readonly options: readonly (infer Word)[] }
  ? Word
  : Row extends { readonly type: keyof AttributeValues }
    ? AttributeValues[Row["type"]]
    : never;

/** One field for each row of `guestAttributes` with the given `place`. That table documents the units and defaults. */
type FieldsAt<Place> = { readonly [Row in GuestAttributeAt<Place> as Row["field"]]: ValueOf<Row> };

export type EnvironmentResources = Partial<FieldsAt<"environment_resources">>;

export interface EnvironmentInterface extends Partial<FieldsAt<"environment_interface">> {
  readonly addresses: readonly string[];
}

/** The attributes of `body action` that apply to guests, with defaults filled in. */
export type PromiseAction = FieldsAt<"action">;

interface EnvironmentPromiseBase extends Omit<FieldsAt<"promise">, "resources" | "interface"> {
  readonly name: string;
  /** Whether {@link hostClass} is true on this host. */
  readonly hostHolds: boolean;
  readonly resources: EnvironmentResources;
  readonly action: PromiseAction;
  /** Classes to define by outcome: `promise_kept`, `promise_repaired`, `repair_failed`, and so on. */
  readonly classes: Readonly<Record<string, readonly string[]>>;
  readonly comment?: string;
  readonly handle?: string;
  readonly meta: readonly string[];
  readonly dependsOn: readonly string[];
  readonly bundle: string;
  readonly position: SourcePosition;
}

/** Placement settings from the `meta` tags of a guest promise. A list that is present is never empty. */
export interface PlacementTags {
  readonly priority?: number;
  readonly apart?: readonly string[];
  readonly with?: readonly string[];
  /** Class expressions that select the preferred hosts. */
  readonly prefer?: readonly string[];
  /** The expressions in `prefer` that are true on this host. */
  readonly preferred?: readonly string[];
  /** When the guest counts as up: once its guest agent responds, or after this many seconds. */
  readonly up?: "agent" | number;
  /** The guest is restarted if its guest agent does not respond for this long. 0 is never. */
  readonly agentTimeoutSeconds?: number;
  /** Replaces the host's `shutdown_timeout`. */
  readonly shutdownTimeoutSeconds?: number;
}

/** What cloud-init sets up in a guest, from the tags that begin with `cloud_`. */
export interface CloudLogin {
  readonly user: string;
  /** Lines of `authorized_keys`. Without keys and password, the user is not created. */
  readonly keys: readonly string[];
  /** A hash, as in /etc/shadow. */
  readonly password?: string;
  /** The operator's own user data, in base64. */
  readonly userData?: string;
  /** Whether the guest is told to use the CPUs and memory that are added while it runs. */
  readonly hotplug?: true;
  /** Whether the image's default user is created beside `user`. */
  readonly keepsDefaultUser?: true;
  readonly ip?: StaticAddresses;
}

/** The settings of a guest's first interface, in place of DHCP. */
export interface StaticAddresses {
  /** Each has a prefix length. */
  readonly addresses: readonly string[];
  /** At most one for IPv4 and one for IPv6. */
  readonly gateways: readonly string[];
  readonly dns: readonly string[];
}

export interface GuestPromise extends EnvironmentPromiseBase {
  readonly kind: "guest";
  readonly type: GuestType;
  readonly interface?: EnvironmentInterface;
  readonly placement?: PlacementTags;
  readonly login?: CloudLogin;
  /** The XML of further devices of a guest that is built from resources, from the tag `libvirt_device`. */
  readonly devices?: readonly string[];
  /** From the tag `libvirt_firmware`. It applies only when the guest is built. */
  readonly firmware?: "efi";
  /** From the tag `berth_disk_cache`. It applies only when the guest is built. */
  readonly diskCache?: "none";
  /** From the tag `berth_disk_file`: the name of the disk that Berth builds, in place of `NAME.qcow2`. */
  readonly diskFile?: string;
  /** From the tag `berth_id`. It begins with the guest's UUID. */
  readonly id?: string;
  /** Names an invalid tag that keeps the guest from being built. An existing guest still runs and fails over. */
  readonly buildProblem?: string;
}

/** An evaluated promise for a virtual network. Networks are local to a host and need no claim. */
export interface NetworkPromise extends EnvironmentPromiseBase {
  readonly kind: "network";
  readonly type: NetworkType;
}

export type EnvironmentPromise = GuestPromise | NetworkPromise;

/** Returns the guest's own shutdown timeout in milliseconds, or else that of its host. */
export function shutdownTimeoutOf({ placement }: GuestPromise, hostMs: number | undefined): number | undefined {
  return placement?.shutdownTimeoutSeconds === undefined ? hostMs : placement.shutdownTimeoutSeconds * 1_000;
}
