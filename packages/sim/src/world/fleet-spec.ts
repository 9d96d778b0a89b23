import { type Guard, type HostInit, type PromisedGuest, profiles, softdogMs } from "@berth/claims";
import type { DataSpec } from "../data/guest-data.ts";
import type { Fault } from "../faults/faults.ts";
import type { MirrorSpec } from "../replicas/mirror.ts";
import type { DiskSpec } from "../storage/guest-disk.ts";

/** Everything that a run depends on besides the code. */
export interface FleetSpec {
  /** Whether firewalls admit only TCP, so that lease threads reach no peer. @default false */
  readonly blocksDatagrams?: boolean;
  /** Whether a disk fence also expires all other locks of its host, as the NFS fence does. @default false */
  readonly fenceExpiresLocks?: boolean;
  /** Whether no fault can excuse a pause or an unclean shutdown during a power-off. @default false */
  readonly isOrderly?: boolean;
  /** Node numbers of the machines with `standby: false`. @default none */
  readonly withoutStandby?: readonly number[];
  /** By node number: a device's timeout, no device, or `watchdog: none`. @default softdog if the profile has a W */
  readonly guards?: Readonly<Record<number, Guard | "none">>;
  /** Whether a fence device can switch every host off. @default false */
  readonly hasPowerFence?: boolean;
  readonly seed: number;
  readonly profile: ProfileName;
  /** Number of initial members with a hypervisor. Their node numbers start at 0. */
  readonly hosts: number;
  /** Number of members without a hypervisor. They are numbered after the hosts. */
  readonly witnesses: number;
  /** Number of machines that may join later, as hosts or replacement voters. They are numbered after the witnesses. */
  readonly spares: number;
  /** Node numbers of the first voter set. */
  readonly voters: readonly number[];
  readonly guests: readonly GuestSpec[];
  readonly succession?: Succession;
  /** Maximum deviation of any clock's rate from true time, in either direction. */
  readonly rho: number;
  readonly timing: Timing;
  readonly faults: readonly Fault[];
  /** How long the run continues after the last fault is over. The fleet must have recovered by then. */
  readonly tailMs: number;
  /** Permanent faults injected after the fleet has recovered. Their times count from that point. @default none */
  readonly last?: readonly Fault[];
  /** Memory available to guests on each host. @default 64 */
  readonly memoryGib?: number;
  readonly settings?: Pick<HostInit, "powerUpWaitMs" | "balances" | "retentionMs" | "storeFailoverMs">;
}

/** Guests with data that take turns under two names. The first guest has the first name at the start. */
export interface Succession {
  /** Indexes into the fleet's `guests`. */
  readonly names: readonly [number, number];
  readonly guests: readonly DataSpec[];
  /** What identifies the first guest in its promise under the first name. All other promises have a tag. */
  readonly firstStates: "tag" | "uuid" | "disk";
}

export type ProfileName = "fast" | "lan" | "lan-guarded" | "lan-watchdog" | "standard" | "wan";

/**
 * `ordinary`: delays as measured. `adversarial`: each delay is either the shortest or the longest allowed, so that
 * deadlines are barely met and replies arrive at the worst time. `steady`: no variation, for measurements.
 */
export type Timing = "ordinary" | "adversarial" | "steady";

export interface GuestSpec {
  readonly name: string;
  /** The initial protection mode, which policy may change later. */
  readonly mode: "quorum" | "gossip";
  /** Whether policy changes the guest's mode during the run, so that it may run twice for a while. @default false */
  readonly changesMode?: boolean;
  readonly onIsolated: OnIsolated;
  /** Node numbers of the hosts that match the guest's class. */
  readonly eligible: readonly number[];
  readonly keep: "longest_running" | "newest_epoch";
  readonly memoryMib: number;
  /** Nodes on which a copy runs before any agent is installed. One copy tests adoption, and two test duplicates. */
  readonly runsAlreadyOn: readonly number[];
  /** The storage that holds the guest's disk. @default no locks, with QEMU as the client */
  readonly disk?: DiskSpec;
  /** If set, the guest's images and firmware state are modeled, and agents keep a state record for it. */
  readonly data?: DataSpec;
  /** An additional disk with a replica on each of two hosts. Requires `data`. */
  readonly replicas?: MirrorSpec;
  /** Whether a new owner fences the previous owner from the disk before starting the guest. @default false */
  readonly fencesDisk?: boolean;
  /** Whether the promise has a class guard, so that other hosts know the guest but never run it. @default false */
  readonly guarded?: boolean;
  /** Index of the guest whose UUID and disk this guest shares, as after a rename or a copied promise. */
  readonly twinOf?: number;
  /** Whether the guest is absent from the initial policy. @default false */
  readonly comesLater?: boolean;
  /** Whether the guest is only a subject of `bulk` commands. No host matches its class. @default false */
  readonly isIdle?: boolean;
  /** How long the guest takes to shut down. @default a few seconds, and it may ignore a request */
  readonly stopsInMs?: number;
  /** The promise's attributes for migration, placement and start order. A preferred class is given as a host name. */
  readonly promise?: Partial<
    Pick<PromisedGuest, "movable" | "wishes" | "after" | "up" | "placementKey" | "shutdownMs">
  >;
}

export type OnIsolated =
  | { readonly kind: "pause"; readonly runsIfPinned?: true }
  | { readonly kind: "down" }
  | { readonly kind: "pause-then-down"; readonly afterMs: number }
  | { readonly kind: "run" };

export function idleGuests(count: number): GuestSpec[] {
  return Array.from({ length: count }, (_, index) => ({
    name: `idle-test-machine-${index + 1}`,
    mode: "quorum",
    onIsolated: { kind: "pause" },
    eligible: [],
    keep: "longest_running",
    memoryMib: 1024,
    runsAlreadyOn: [],
    isIdle: true,
  }));
}

/** Returns the name from which the UUID and the files of a guest of the succession derive. */
export function identityName({ guests, succession }: FleetSpec, guest: number): string {
  const first = guests[succession?.names[0] ?? 0]?.name ?? "";
  return guest === 0 ? first : `${first}-${guest + 1}`;
}

export function guardOf({ guards, profile }: FleetSpec, node: number): Guard | undefined {
  const guard = guards?.[node] ?? (profiles[profile].watchdogMs > 0 ? softdogMs : "none");
  return guard === "none" ? undefined : guard;
}

export function nodeCount(spec: FleetSpec): number {
  return spec.hosts + spec.witnesses + spec.spares;
}

/** Returns `h1`, `h2` and so on for hosts, and `w1` for a witness. Spares continue the numbering of hosts. */
export function nodeName(spec: FleetSpec, node: number): string {
  if (node < spec.hosts) return `h${node + 1}`;
  if (node < spec.hosts + spec.witnesses) return `w${node - spec.hosts + 1}`;
  return `h${node - spec.witnesses + 1}`;
}
