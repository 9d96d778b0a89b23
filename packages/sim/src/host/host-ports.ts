import type {
  Action,
  Configuration,
  DeadManFeed,
  ExtendedLease,
  Extension,
  FleetHost,
  GuestObservation,
  HostEvent,
  HostInit,
  Message,
  Now,
  PromisedGuest,
  ReachablePeer,
} from "@berth/claims";
import type { GuestData } from "../data/guest-data.ts";
import type { Notice, StateRecord } from "../data/state-record.ts";
import type { Mirror } from "../replicas/mirror.ts";
import type { HostStorage } from "../storage/host-storage.ts";
import type { EventQueue } from "../time/event-queue.ts";
import type { Prng } from "../time/prng.ts";
import type { Builds, LoopFlaws } from "./builds.ts";
import type { Disk } from "./disk.ts";
import type { Hypervisor } from "./hypervisor.ts";

/** What a process sees of the machine that it runs on. */
export interface ProcessHost {
  readonly node: number;
  readonly name: string;
  /** The name that the agent goes by: the machine's own, unless its disk is a copy of another's. */
  readonly identity: string;
  readonly isHypervisor: boolean;
  readonly frozen: boolean;
  readonly bootId: string;
  readonly disk: Disk;
  readonly storage: HostStorage;
  readonly hypervisor: Hypervisor;
  readonly configFile: Configuration;
  readonly policy: readonly PromisedGuest[];
  readonly watchdogMs: number;
  readonly memoryKib: number;
  /** The dead-man's file in tmpfs. */
  feed: DeadManFeed | undefined;
  /** The lease thread's file beside it. */
  extendedLease: ExtendedLease | undefined;
  /** Counts the dead-man's heartbeats. */
  readonly heartbeat: number;
  /** When the dead-man last had to stop guests, by the boot-time clock; 0 for never. */
  stoppedMs: number;
  /** The guests that the dead-man's heartbeat lists as frozen. */
  frozenGuests: readonly string[];
  surrenderedGuests: readonly string[];
  /** The host's copy of the policy cannot be read: a new agent knows of no guest. */
  readonly isPolicyBroken: boolean;
  /** True time at which an agent here took in the policy as it is now; infinity while none has. */
  policyHeardMs: number;
  /** Guests that libvirt itself starts at boot. */
  readonly autostart: Set<string>;
  now(): Now;
  trueMsAtBoot(bootMs: number): number;
  drawNonce(): string;
  observation(): { readonly kind: "observed"; readonly guests: readonly GuestObservation[] };
  feedWatchdog(): void;
}

/** How a move ended. */
export type MoveEnd = Pick<Extract<HostEvent, { kind: "act-done" }>, "outcome" | "reason" | "ticket">;

/** What a machine and its processes need of the world around them, and what they tell it. */
export interface HostPorts {
  readonly queue: EventQueue;
  /** The stream for everything that varies on hosts: polls, answers, observation delays. */
  readonly random: Prng;
  readonly builds: Builds;
  readonly flaws: LoopFlaws;
  readonly fleet: string;
  readonly adversarial: boolean;
  readonly steady: boolean;
  /** Sends to one machine by name, or to every other one by `*`. */
  send(from: number, to: string, message: Message): void;
  sendDatagram(from: number, to: string, message: Extension): void;
  notify(from: number, to: string, notice: Notice): void;
  /** The guests whose data is modelled. */
  readonly data: ReadonlyMap<string, GuestData>;
  /** By guest, for those with a replicated disk. */
  readonly mirrors: ReadonlyMap<string, Mirror>;
  /** An owner has made a record, which is not on its disk yet. */
  recorded(record: StateRecord): void;
  /** One line for the journal. Costs nothing when there is none. */
  say(where: string, text: string): void;
  /** Whether {@link say} goes anywhere: callers skip the making of text. */
  readonly verbose: boolean;
  /** The list of members, as every host has it. */
  members(): readonly FleetHost[];
  /** Peers whose agents answer and can be talked to, both ways. */
  heardPeers(node: number): readonly ReachablePeer[];
  /** A machine is a member from now on. */
  joined(node: number): void;
  /** An agent receives this event. */
  delivered(node: number, event: HostEvent): void;
  /** An agent has started: its peers will hear of it. */
  agentStarted(node: number): void;
  /** A watchdog device fired: power off now, and boot. */
  resetHost(node: number): void;
  /** The storage shuts a host out of a guest's disk. */
  fenceDisk(host: string, guest: string): void;
  /** Begins a live move from this machine. */
  move(from: number, act: Extract<Action, { kind: "move" }>, ended: (end: MoveEnd) => void): { cancel(): void };
  /** What all hosts have in their configuration. */
  readonly settings: Pick<HostInit, "powerUpWaitMs" | "balances" | "retentionMs" | "storeFailoverMs">;
  /** The core threw. */
  coreThrew(host: string, error: unknown): void;
}
