import type { GuestType, NetworkType } from "./environment-type.ts";
import type { GuestAttributeAt } from "./guest-attributes.ts";
import type { SourcePosition } from "./source-position.ts";

/** Where a definition's XML comes from, already read: the policy side resolves paths through its file access. */
export interface EnvironmentSpec {
  /** The libvirt XML text with all variables expanded; empty where {@link problem} says why there is none. */
  readonly xml: string;
  /** Absolute path of the file the XML was read from; absent when the XML stands in the policy. */
  readonly path?: string;
  /**
   * Why the promised definition cannot be had on this host, such as a file that is not there. A promise that would define
   * or start the guest then fails; it must not fall back to a definition made up for it.
   */
  readonly problem?: string;
  /** Where the value of the attribute (`env_spec` or `env_spec_file`) stands in the policy. */
  readonly position: SourcePosition;
}

/** What an attribute of each type comes to. */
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

/** One field for each row that the table of attributes has for a place; units and defaults stand there. */
type FieldsAt<Place> = { readonly [Row in GuestAttributeAt<Place> as Row["field"]]: ValueOf<Row> };

/** `body environment_resources`, checked and in the units of the language. */
export type EnvironmentResources = Partial<FieldsAt<"environment_resources">>;

/** `body environment_interface`. */
export interface EnvironmentInterface extends Partial<FieldsAt<"environment_interface">> {
  readonly addresses: readonly string[];
}

/** `body action`, the parts that concern a guest, with their defaults filled in. */
export type PromiseAction = FieldsAt<"action">;

/** What guests and networks have in common: one evaluated promise of `guest_environments`. */
interface EnvironmentPromiseBase extends Omit<FieldsAt<"promise">, "resources" | "interface"> {
  /** The promiser: the libvirt name. */
  readonly name: string;
  /** Whether {@link hostClass} holds on this host. */
  readonly hostHolds: boolean;
  readonly resources: EnvironmentResources;
  readonly action: PromiseAction;
  /** Classes to define by outcome: `promise_kept`, `promise_repaired`, `repair_failed`, and so on. */
  readonly classes: Readonly<Record<string, readonly string[]>>;
  readonly comment?: string;
  readonly handle?: string;
  readonly meta: readonly string[];
  readonly dependsOn: readonly string[];
  /** Qualified bundle name, `namespace:bundle` outside the default namespace. */
  readonly bundle: string;
  /** Where the promiser stands. */
  readonly position: SourcePosition;
}

/** What the tags of `meta` say of a guest's place in a fleet. No list is empty. */
export interface PlacementTags {
  readonly priority?: number;
  readonly apart?: readonly string[];
  readonly with?: readonly string[];
  /** Class expressions. */
  readonly prefer?: readonly string[];
  /** Those of them that hold on this host. */
  readonly preferred?: readonly string[];
  /** A number is seconds. */
  readonly up?: "agent" | number;
  /** The guest is restarted when its guest agent has been silent for so long. */
  readonly agentTimeoutSeconds?: number;
}

/** The login that cloud-init creates in a guest, from the tags `cloud_user` and `cloud_key`. */
export interface CloudLogin {
  readonly user: string;
  /** Lines of `authorized_keys`; at least one. */
  readonly keys: readonly string[];
}

/** One guest that policy wants. */
export interface GuestPromise extends EnvironmentPromiseBase {
  readonly kind: "guest";
  readonly type: GuestType;
  readonly interface?: EnvironmentInterface;
  readonly placement?: PlacementTags;
  readonly login?: CloudLogin;
}

/** One virtual network that policy wants. Networks belong to their host and need no claim. */
export interface NetworkPromise extends EnvironmentPromiseBase {
  readonly kind: "network";
  readonly type: NetworkType;
}

/** One evaluated promise of `guest_environments`, told apart by `kind`. */
export type EnvironmentPromise = GuestPromise | NetworkPromise;
