import type { GuestType } from "@berth/model";

/** A calendar date and time. The caller supplies it, because this package never reads a clock. */
export interface BrokenDownTime {
  readonly year: number;
  /** Month, 1 to 12. */
  readonly month: number;
  /** Day of the month, 1 to 31. */
  readonly day: number;
  /** 0 is Sunday, 6 is Saturday. */
  readonly weekday: number;
  readonly hour: number;
  readonly minute: number;
  /** 0 to 60, to allow for a leap second. */
  readonly second: number;
}

export interface InterfaceFacts {
  readonly name: string;
  /** An interface that is down defines no classes. */
  readonly up: boolean;
  /** Dotted addresses without a prefix length. */
  readonly ipv4: readonly string[];
  /** Compressed addresses (`fd00::5`) without a prefix length or zone. */
  readonly ipv6: readonly string[];
  /** MAC address such as `52:54:00:ab:cd:ef`, if the interface has one. */
  readonly mac?: string;
}

export interface UserFacts {
  readonly name: string;
  readonly uid: number;
  readonly gid: number;
  readonly description: string;
  readonly homeFolder: string;
  readonly shell: string;
}

/** Facts about the host that are visible to policy. The caller gathers them. */
export interface HostFacts {
  /** The kernel's host name, in any letter case and possibly qualified. */
  readonly hostName: string;
  /** The fully qualified name from the resolver. @default the host name */
  readonly fqdn?: string;
  /** Names that `/etc/hosts` lists for this host's addresses. */
  readonly aliases: readonly string[];
  readonly interfaces: readonly InterfaceFacts[];
  readonly gatewayIpv4?: string;
  /** `uname -s`, `-r` and `-v`: `{ name: "Linux", release: "6.1.0-38-amd64", version: "#1 SMP ..." }`. */
  readonly kernel: { readonly name: string; readonly release: string; readonly version: string };
  /** `ID`, `VERSION_ID` and `VERSION_CODENAME` from os-release. `values` has all of its fields. */
  readonly distribution?: {
    readonly id: string;
    readonly versionId?: string;
    readonly codename?: string;
    readonly values?: ReadonlyMap<string, string>;
  };
  /** `uname -m`, such as `x86_64`. */
  readonly arch: string;
  /** Number of logical CPUs. */
  readonly cpus: number;
  /** Version such as `9.0.0`. Absent if no hypervisor could be queried. */
  readonly libvirtVersion?: string;
  /** Hypervisor types to which this host can connect. */
  readonly hypervisors: readonly GuestType[];
  readonly localTime: BrokenDownTime;
  readonly gmtTime: BrokenDownTime;
  /** Current time in whole seconds since the Unix epoch. */
  readonly epochSeconds: number;
  /** Boot time in seconds since the Unix epoch. */
  readonly bootSeconds?: number;
  /** The user that the agent runs as. */
  readonly user?: UserFacts;
  /** The agent's state directory, exposed as `$(sys.workdir)`. */
  readonly workDir: string;
}
