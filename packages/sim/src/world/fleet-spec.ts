import type { HostInit, PromisedGuest } from "@berth/claims";
import type { DataSpec } from "../data/guest-data.ts";
import type { Fault } from "../faults/faults.ts";
import type { MirrorSpec } from "../replicas/mirror.ts";
import type { DiskSpec } from "../storage/guest-disk.ts";

/**
 * One fleet, as data: everything that a run depends on besides the code. `generateFleet` makes one from a seed, a scenario
 * writes one by hand, and shrinking takes faults out of one.
 */
export interface FleetSpec {
  /** Firewalls admit only TCP, so lease threads reach nobody. @default false */
  readonly blocksDatagrams?: boolean;
  readonly seed: number;
  readonly profile: ProfileName;
  /** Hosts with a hypervisor that are members from the beginning, numbered from 0. */
  readonly hosts: number;
  /** Members without a hypervisor, numbered after the hosts. */
  readonly witnesses: number;
  /** Machines that are no members yet, numbered after the witnesses: new hosts and replacement voters. */
  readonly spares: number;
  /** Node numbers of the first voter set. */
  readonly voters: readonly number[];
  readonly guests: readonly GuestSpec[];
  /** Largest deviation of any clock's rate from true time, taken by the hosts in turn with either sign. */
  readonly rho: number;
  readonly timing: Timing;
  readonly faults: readonly Fault[];
  /** How long the run goes on after the last fault is over, in ms; the fleet must be whole again by then. */
  readonly tailMs: number;
  /** What goes wrong for good when the fleet is whole again; times count from then. @default nothing */
  readonly last?: readonly Fault[];
  /** What guests may be promised on each host. @default 64 */
  readonly memoryGib?: number;
  readonly settings?: Pick<HostInit, "powerUpWaitMs" | "balances" | "retentionMs" | "storeFailoverMs">;
}

/** Names of the timing profiles of `@berth/claims`. */
export type ProfileName = "fast" | "lan" | "lan-watchdog" | "standard" | "wan";

/**
 * `ordinary`: delays as measured. `adversarial`: each delay is either the shortest or the longest allowed, so that
 * deadlines are met at the last moment and answers come when they hurt. `steady`: no variation; for measurements.
 */
export type Timing = "ordinary" | "adversarial" | "steady";

/** One guest of the fleet. */
export interface GuestSpec {
  readonly name: string;
  /** At first: policy may change it. */
  readonly mode: "quorum" | "gossip";
  /** Policy changes its mode at some time, so it may run twice for a while. @default false */
  readonly changesMode?: boolean;
  readonly onIsolated: OnIsolated;
  /** Node numbers whose class matches. */
  readonly eligible: readonly number[];
  readonly keep: "longest_running" | "newest_epoch";
  readonly memoryMib: number;
  /** Node numbers where a copy runs before any agent is installed: one is an adoption, two are a duplicate. */
  readonly runsAlreadyOn: readonly number[];
  /** What its disk lies on. @default no locks, and QEMU itself is the client */
  readonly disk?: DiskSpec;
  /** Its images and firmware state are modelled, and agents keep a state record of it. @default no record */
  readonly data?: DataSpec;
  /** It has a further disk, with a replica on each of two hosts. Needs `data`. */
  readonly replicas?: MirrorSpec;
  /** A new owner keeps the old one from the disk before it starts the guest. @default false */
  readonly fencesDisk?: boolean;
  /** Its promise stands under a class guard: other hosts know of it and never want it. @default false */
  readonly guarded?: boolean;
  /** The number of the guest whose UUID and disk it has: that one renamed, or a clone. @default its own */
  readonly twinOf?: number;
  /** Policy does not name it from the beginning. @default false */
  readonly comesLater?: boolean;
  /** What its promise says of moves, its place and its start. A preferred class is a host's name. */
  readonly promise?: Partial<Pick<PromisedGuest, "movable" | "wishes" | "after" | "up" | "placementKey">>;
}

/** What a host does with a guest when its lease runs out. */
export type OnIsolated =
  | { readonly kind: "pause" }
  | { readonly kind: "down" }
  | { readonly kind: "pause-then-down"; readonly afterMs: number }
  | { readonly kind: "run" };

/** How many machines there are in all. */
export function nodeCount(spec: FleetSpec): number {
  return spec.hosts + spec.witnesses + spec.spares;
}

/** `h1`, `h2` and so on for hosts; `w1` for a witness; spares go on counting hosts. */
export function nodeName(spec: FleetSpec, node: number): string {
  if (node < spec.hosts) return `h${node + 1}`;
  if (node < spec.hosts + spec.witnesses) return `w${node - spec.hosts + 1}`;
  return `h${node - spec.witnesses + 1}`;
}
