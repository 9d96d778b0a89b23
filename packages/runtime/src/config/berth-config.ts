import { type CloudType, type GuestType, guestTypes, isCloudType } from "@berth/model";

/** How a guest is left on a host where its class does not hold. */
export type NotOwnedState = "down" | "suspended";

/** Where in a cloud guests are, and what they get where their promise does not say it. What is left out is the SDK's to find. */
export interface CloudSettings {
  readonly region?: string;
  /** Of the SDK's own files, with credentials. */
  readonly profile?: string;
  /** Id or name. @default the first default subnet of the region */
  readonly subnet?: string;
  /** Name of a key pair. @default none */
  readonly key?: string;
}

/** Every setting of this host, resolved: flag over environment over file over default. */
export interface BerthConfig {
  /** Connection URI per hypervisor type, where it differs from {@link defaultUris}. */
  readonly uris: Readonly<Partial<Record<GuestType, string>>>;
  /** For guests of the types `ec2` and `eucalyptus`. */
  readonly clouds: Readonly<Partial<Record<CloudType, CloudSettings>>>;
  /** Classes set on this host beside the hard ones. */
  readonly classes: readonly string[];
  /** The policy that is used when no file is named. @default /etc/berth/policy/promises.cf, where packages put it */
  readonly policyPath: string;
  /** Directory of locks and of the embedded hypervisor. @default /var/lib/berth, as the systemd unit makes it */
  readonly stateDir: string;
  /** Where disks for `env_disk` and `env_baseline` are created; without a trailing slash. @default libvirt's own directory */
  readonly volumeDir: string;
  /** How long a guest may take to power off before it is destroyed. @default 60 s: longer than a usual Linux shutdown */
  readonly shutdownTimeoutMs: number;
  /** State of a `create` or `running` guest where its class does not hold. @default "down": it frees the memory too */
  readonly notOwnedState: NotOwnedState;
  /**
   * Mixed into the UUIDs and MAC addresses of guests that are built without XML. Hosts of one fleet need the same.
   * @default "": two fleets on one wire that name a guest alike would give it the same address, and need different ones
   */
  readonly identitySeed: string;
  /** Lets policy run commands by `execresult` and its relatives. @default false: policy text then cannot run code */
  readonly allowExecresult: boolean;
  /** Policy may ask other hosts: `readtcp`, `selectservers`. @default false */
  readonly allowNetwork?: boolean;
  /** Serves every type by the hypervisor in this process, state in `<stateDir>/embedded.json`. @default false */
  readonly embedded: boolean;
}

export const defaultConfig: BerthConfig = {
  uris: {},
  clouds: {},
  classes: [],
  policyPath: "/etc/berth/policy/promises.cf",
  stateDir: "/var/lib/berth",
  volumeDir: "/var/lib/libvirt/images",
  shutdownTimeoutMs: 60_000,
  notOwnedState: "down",
  identitySeed: "",
  allowExecresult: false,
  embedded: false,
};

/** URI per type; `esx` and `eucalyptus` have none because they name a remote host. Source: libvirt.org/uri.html, libvirt.org/drivers.html */
export const defaultUris: Readonly<Partial<Record<GuestType, string>>> = {
  kvm: "qemu:///system",
  test: "test:///default",
  xen: "xen:///system",
  vbox: "vbox:///session",
  zone: "lxc:///system",
};

function ec2Uri({ clouds }: BerthConfig): string {
  return clouds.ec2?.region === undefined ? "ec2" : `ec2:${clouds.ec2.region}`;
}

/** The URI that serves a type on this host, or undefined where the type needs one in the configuration. */
export function uriOf(type: GuestType, config: BerthConfig): string | undefined {
  const stated = config.uris[type];
  if (config.embedded) return isCloudType(type) ? stated : "embedded:///";
  return stated ?? (type === "ec2" ? ec2Uri(config) : defaultUris[type]);
}

/** The types whose hypervisors are asked what is on this host: those that policy or the configuration names, and KVM where neither names one. */
export function typesToAsk({ uris }: BerthConfig, promised: ReadonlySet<GuestType> = new Set()): readonly GuestType[] {
  const asked = guestTypes.filter((type) => promised.has(type) || uris[type] !== undefined);
  // The address of a cloud says nothing of what is on this host.
  const isNamed = asked.some((type) => promised.has(type) || !isCloudType(type));
  return isNamed ? asked : ["kvm", ...asked];
}
