import { type CloudType, type GuestType, guestTypes, isCloudType } from "@berth/model";

/** The state in which a guest is kept on a host that lacks its class. */
export type NotOwnedState = "down" | "suspended";

/** A cloud's region and account, and defaults for its guests. The SDK resolves whatever is omitted. */
export interface CloudSettings {
  readonly region?: string;
  /** Name of a profile in the SDK's credential files. */
  readonly profile?: string;
  /** Subnet id or name. @default the first default subnet of the region */
  readonly subnet?: string;
  /** Name of a key pair. @default none */
  readonly key?: string;
}

export interface BerthConfig {
  /** Connection URI per hypervisor type, where it differs from {@link defaultUris}. */
  readonly uris: Readonly<Partial<Record<GuestType, string>>>;
  /** For guests of the types `ec2` and `eucalyptus`. */
  readonly clouds: Readonly<Partial<Record<CloudType, CloudSettings>>>;
  /** Classes defined on this host in addition to the hard classes. */
  readonly classes: readonly string[];
  /** @default /etc/berth/policy/promises.cf, where the package installs it */
  readonly policyPath: string;
  /** @default /var/lib/berth, which the systemd unit creates */
  readonly stateDir: string;
  /** Where `env_disk` and `env_baseline` disks are created; no trailing slash. @default libvirt's own directory */
  readonly volumeDir: string;
  /** Time to power off before a guest is destroyed. @default 60 s, and longer while the guest writes */
  readonly shutdownTimeoutMs?: number;
  /** Applies to `create` and `running` guests. @default "down", which also frees the guest's memory */
  readonly notOwnedState: NotOwnedState;
  /**
   * Seed for the UUIDs and MAC addresses of guests defined without XML. It must be equal on all hosts of a fleet.
   * Fleets that share a network need different seeds, or guests with the same name get the same address.
   * @default ""
   */
  readonly identitySeed: string;
  /** The agent's setting, which also decides the default error policy of block devices. */
  readonly scsiReservations?: boolean;
  /** Covers `execresult` and related functions. @default false, so that policy cannot run code */
  readonly allowExecresult: boolean;
  /** Has no effect. The package of release 0.5.0 writes it. */
  readonly refuseDowngrade?: boolean;
  /** Has no effect, except that older releases reject the key (deploy/lib/releases.sh). */
  readonly refuseOutdatedRelease?: boolean;
  /** Lets policy contact other hosts with `readtcp` and `selectservers`. @default false */
  readonly allowNetwork?: boolean;
  /** Simulates every hypervisor in-process, with its state in `<stateDir>/embedded.json`. @default false */
  readonly embedded: boolean;
}

export const defaultConfig: BerthConfig = {
  uris: {},
  clouds: {},
  classes: [],
  policyPath: "/etc/berth/policy/promises.cf",
  stateDir: "/var/lib/berth",
  volumeDir: "/var/lib/libvirt/images",
  notOwnedState: "down",
  identitySeed: "",
  allowExecresult: false,
  embedded: false,
};

/** `esx` and `eucalyptus` have none: their URIs name a remote host (libvirt.org/uri.html, libvirt.org/drivers.html). */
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

/** Returns the connection URI for a type, or undefined if the type has no default and none is configured. */
export function uriOf(type: GuestType, config: BerthConfig): string | undefined {
  const stated = config.uris[type];
  if (config.embedded) return isCloudType(type) ? stated : "embedded:///";
  return stated ?? (type === "ec2" ? ec2Uri(config) : defaultUris[type]);
}

/** Returns the types that policy or the configuration names, or KVM if neither names any. */
export function typesToQuery(
  { uris }: BerthConfig,
  promised: ReadonlySet<GuestType> = new Set(),
): readonly GuestType[] {
  const queried = guestTypes.filter((type) => promised.has(type) || uris[type] !== undefined);
  // A configured cloud endpoint says nothing about this host's own hypervisor, so KVM is still queried.
  const isNamed = queried.some((type) => promised.has(type) || !isCloudType(type));
  return isNamed ? queried : ["kvm", ...queried];
}
