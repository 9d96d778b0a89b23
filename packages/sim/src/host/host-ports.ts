import type {
  Action,
  Configuration,
  DeadManFeed,
  ExtendedLease,
  Extension,
  FleetHost,
  Guard,
  GuestObservation,
  HostEvent,
  HostInit,
  Message,
  Now,
  PromisedGuest,
  ReachablePeer,
  StandbyCharter,
  StartObstacle,
  StopVerdict,
} from "@berth/claims";
import type { StoredRecord } from "@berth/records/state-record";
import type { ModeledGuests } from "../data/modeled-guests.ts";
import type { Notice, StoresNotice } from "../data/notice.ts";
import type { JobObserver } from "../jobs/job-observer.ts";
import type { ToolProcesses } from "../jobs/tool-processes.ts";
import type { Mirror } from "../replicas/mirror.ts";
import type { HostStorage } from "../storage/host-storage.ts";
import type { EventQueue } from "../time/event-queue.ts";
import type { Prng } from "../time/prng.ts";
import type { Builds, LoopFlaws } from "./builds.ts";
import type { Disk } from "./disk.ts";
import type { Hypervisor } from "./hypervisor.ts";
import type { RequestCost } from "./request-queue.ts";

/** The simulated machine as seen by the processes that run on it. */
export interface ProcessHost {
  readonly node: number;
  readonly name: string;
  /** The host name that the agent uses: the machine's own, unless the machine is a clone of another. */
  readonly identity: string;
  readonly isHypervisor: boolean;
  readonly frozen: boolean;
  readonly bootId: string;
  readonly disk: Disk;
  readonly storage: HostStorage;
  readonly hypervisor: Hypervisor;
  readonly tools: ToolProcesses;
  readonly configFile: Configuration;
  readonly policy: readonly PromisedGuest[];
  readonly watchdog: {
    readonly guard: Guard | undefined;
    readonly isArmed: boolean;
    verdict: StopVerdict | undefined;
    wake(): void;
  };
  readonly memoryKib: number;
  /** The dead-man's file in tmpfs. */
  feed: DeadManFeed | undefined;
  /** The content of the lease thread's file in tmpfs. */
  extendedLease: ExtendedLease | undefined;
  /** The standby's file in tmpfs. */
  charter: StandbyCharter | undefined;
  /** Counts the dead-man's polls. */
  heartbeat: number;
  /** Boot time at which the dead-man last had to stop guests, or 0 if it never did. */
  stoppedMs: number;
  frozenGuests: readonly string[];
  surrenderedGuests: readonly string[];
  undoneResumes: readonly string[];
  holdsWrites: boolean;
  readonly requestCost: RequestCost | undefined;
  readonly isPolicyBroken: boolean;
  /** True time at which an agent on this host received the current policy, or infinity if none has. */
  policyReceivedMs: number;
  /** Guests that libvirt itself starts at boot. */
  readonly autostart: Set<string>;
  now(): Now;
  trueMsAtBoot(bootMs: number): number;
  generateNonce(): string;
  observation(): { readonly kind: "observed"; readonly guests: readonly GuestObservation[] };
  restartAgent(): void;
}

export type MigrationOutcome = Pick<Extract<HostEvent, { kind: "act-done" }>, "outcome" | "reason" | "ticket">;

export interface HostPorts {
  readonly queue: EventQueue;
  /** The random stream for all variation on hosts: polls, response times and observation delays. */
  readonly random: Prng;
  readonly builds: Builds;
  readonly flaws: LoopFlaws;
  readonly fleet: string;
  readonly adversarial: boolean;
  readonly steady: boolean;
  /** Sends to one machine by name, or to all others with `*`. */
  send(from: number, to: string, message: Message): void;
  sendDatagram(from: number, to: string, message: Extension): void;
  hasStandby(node: number): boolean;
  /** Returns the replies of all lease threads to which datagrams pass, and from which they return. */
  probe(from: number, text: string): readonly { readonly host: string; readonly text: string }[];
  /** Sends over the connection to a peer, if there is one. */
  notify(from: number, to: string, notice: Notice): void;
  reportStores(from: number, notice: StoresNotice): void;
  connectedPeers(node: number): readonly string[];
  readonly data: ModeledGuests;
  /** Draws from a stream of its own. */
  randomId(): string;
  readonly mirrors: ReadonlyMap<string, Mirror>;
  /** Undefined if the fleet gets no jobs. */
  readonly jobs: (() => JobObserver) | undefined;
  /** Reports that an agent has created or received a state record, before the record is durable. */
  offered(node: number, record: StoredRecord): void;
  /** The host has warned that it starts the guest without a word from its home. */
  unconfirmed(node: number, guest: string): void;
  /** Reports that an agent has published what keeps it from starting guests. */
  reported(node: number, obstacles: readonly StartObstacle[]): void;
  log(where: string, text: string): void;
  /** Whether {@link log} has any effect. If not, callers skip formatting the text. */
  readonly verbose: boolean;
  /** Returns the member list, which is the same on every host. */
  members(): readonly FleetHost[];
  /** Returns the peers whose agents are responsive and reachable in both directions. */
  reachablePeers(node: number): readonly ReachablePeer[];
  joined(node: number): void;
  delivered(node: number, event: HostEvent): void;
  agentStarted(node: number): void;
  standbyGaveUp(node: number): void;
  startBegan(node: number, guest: string): void;
  resetHost(node: number): void;
  fenceDisk(host: string, guest: string): void;
  /** Switches a host off and on again, unless it has begun a later incarnation. */
  fencePower(host: string, inc: number): void;
  readonly fenceExpiresLocks: boolean;
  move(
    from: number,
    action: Extract<Action, { kind: "move" }>,
    ended: (end: MigrationOutcome) => void,
  ): { cancel(): void };
  readonly settings: Pick<HostInit, "powerUpWaitMs" | "balances" | "retentionMs" | "storeFailoverMs">;
  coreThrew(host: string, error: unknown): void;
}
