import type { Guard } from "../../src/base/guard.ts";
import {
  type Action,
  type Configuration,
  type DeadMan,
  type DeadManFeed,
  type DurableRecord,
  type GuestId,
  type GuestObservation,
  type Host,
  type HostId,
  type LogEvent,
  type Profile,
  type PromisedGuest,
  profiles,
  type StartAwaits,
} from "../../src/index.ts";

export function promised(guest: GuestId, change: Partial<PromisedGuest> = {}): PromisedGuest {
  return {
    guest,
    uuid: `uuid-${guest}`,
    mode: "quorum",
    onIsolated: { kind: "pause" },
    wanted: "running",
    keep: "longest_running",
    placementKey: "any",
    classMatch: true,
    eligible: true,
    memoryKib: 1024,
    ...change,
  };
}

export function configuration(hosts: readonly HostId[], profile: Profile = profiles.lan): Configuration {
  return { number: 1, voters: hosts.map((host) => ({ voter: `disk-${host}`, host })), profile };
}

export interface Machine {
  readonly name: HostId;
  readonly hypervisor: boolean;
  store: Map<string, DurableRecord>;
  bootId: string;
  agent: Host | undefined;
  deadMan: DeadMan | undefined;
  feed: DeadManFeed | undefined;
  domains: Map<GuestId, GuestObservation>;
  /** Undefined while the policy file is invalid; the agent then receives no policy. */
  policy: readonly PromisedGuest[] | undefined;
  actions: string[];
  notes: LogEvent[];
  /** Each step of every batch, in order of execution. */
  trace: string[];
  powered: boolean;
  isPartitioned: boolean;
  wakeAtMs: number;
  /** Actions of these kinds never end and have no effect. */
  hanging: Set<Action["kind"] | "let-go" | "sever" | "kill">;
  failing: Set<Action["kind"]>;
  /** Whether guests keep running after a shutdown request. */
  ignoresShutdown: boolean;
  /** The write counter of a guest that ignores a shutdown. */
  writtenBytes?: () => number | undefined;
  /** While set, starts fail and report that they wait for this. */
  awaits: StartAwaits | undefined;
  /** When the dead-man last found the deadline passed. */
  stoppedMs: number;
  /** What the dead-man reports of the watchdog device. @default `watchdog: none` */
  guard?: { readonly guard?: Guard; readonly isArmed: boolean };
}

export function newMachine(name: HostId, hypervisor: boolean, policy: readonly PromisedGuest[]): Machine {
  return {
    name,
    hypervisor,
    policy,
    store: new Map(),
    bootId: "",
    agent: undefined,
    deadMan: undefined,
    feed: undefined,
    domains: new Map(),
    actions: [],
    notes: [],
    trace: [],
    powered: false,
    isPartitioned: false,
    wakeAtMs: 0,
    hanging: new Set(),
    failing: new Set(),
    ignoresShutdown: false,
    awaits: undefined,
    stoppedMs: 0,
  };
}
