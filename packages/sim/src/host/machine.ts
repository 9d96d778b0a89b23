import type {
  Configuration,
  DeadManFeed,
  ExtendedLease,
  Guard,
  GuestObservation,
  Now,
  PromisedGuest,
  StandbyCharter,
} from "@berth/claims";
import { ToolProcesses } from "../jobs/tool-processes.ts";
import type { HostStorage } from "../storage/host-storage.ts";
import type { Prng } from "../time/prng.ts";
import { AgentProcess } from "./agent-process.ts";
import { DeadManProcess } from "./dead-man-process.ts";
import type { Disk } from "./disk.ts";
import type { HostClock } from "./host-clock.ts";
import type { HostPorts, ProcessHost } from "./host-ports.ts";
import type { Hypervisor } from "./hypervisor.ts";
import type { RequestCost } from "./request-queue.ts";
import { StandbyProcess } from "./standby-process.ts";
import { WatchdogFeeder } from "./watchdog-feeder.ts";

/**
 * Simulates one physical machine: power, clocks, disk, tmpfs, hypervisor, agent and dead-man.
 *
 * The reasons for which a component is down are counted, and the machine's state follows the counts. Overlapping faults
 * therefore end independently of each other.
 */
export interface MachineDependencies {
  readonly node: number;
  readonly name: string;
  readonly isHypervisor: boolean;
  readonly clock: HostClock;
  readonly disk: Disk;
  readonly storage: HostStorage;
  readonly hypervisor: Hypervisor;
  readonly random: Prng;
  readonly guard: Guard | undefined;
  readonly memoryKib: number;
  readonly uuidOf: (guest: string) => string;
}

/** Resolution of the boot-time clock (`os.uptime()`), in ms. */
const bootResolutionMs = 10;
/** The boot-time clock's reading when the first process of a boot can run. */
const bootedMs = 8000;
/** Time until the dead-man has noticed that the agent is gone, and the standby has started. */
const standbyStartMs = 400;

export class Machine implements ProcessHost {
  readonly node: number;
  readonly name: string;
  readonly isHypervisor: boolean;
  readonly clock: HostClock;
  readonly disk: Disk;
  readonly storage: HostStorage;
  readonly hypervisor: Hypervisor;
  readonly watchdog: WatchdogFeeder;
  readonly memoryKib: number;
  readonly tools: ToolProcesses;
  readonly autostart = new Set<string>();
  readonly onPowerOff: (() => void)[] = [];
  policy: readonly PromisedGuest[] = [];
  policyReceivedMs = Number.POSITIVE_INFINITY;
  configFile: Configuration;
  feed: DeadManFeed | undefined;
  extendedLease: ExtendedLease | undefined;
  charter: StandbyCharter | undefined;
  standby: StandbyProcess | undefined;
  heartbeat = 0;
  stoppedMs = 0;
  frozenGuests: readonly string[] = [];
  surrenderedGuests: readonly string[] = [];
  undoneResumes: readonly string[] = [];
  holdsWrites = false;
  /** With an unreadable policy, a running agent keeps its own copy; a newly started one knows of no guest. */
  requestCost: RequestCost | undefined;
  isPolicyBroken = false;
  agent: AgentProcess | undefined;
  deadMan: DeadManProcess | undefined;
  identity: string;
  /** Each installation has its own key and store. */
  installation = 1;
  /** True time of the last {@link wipeDisk}, or minus infinity if there was none. */
  wipedAtMs = Number.NEGATIVE_INFINITY;
  /** True while guests resume executing because the host is being thawed. */
  waking = false;
  member = false;
  #offReasons = 0;
  #powered = true;
  #frozenReasons = 0;
  #agentDownReasons = 0;
  #onDiskSettled = (): void => this.#reconcileAgent();
  #restartAtThaw = false;
  #bootCount = 0;
  #ports: HostPorts;
  #random: Prng;
  #uuidOf: (guest: string) => string;

  constructor(deps: MachineDependencies, ports: HostPorts, configFile: Configuration) {
    this.node = deps.node;
    this.name = deps.name;
    this.identity = deps.name;
    this.isHypervisor = deps.isHypervisor;
    this.clock = deps.clock;
    this.disk = deps.disk;
    this.storage = deps.storage;
    this.hypervisor = deps.hypervisor;
    this.watchdog = new WatchdogFeeder(this, ports, deps.guard);
    this.memoryKib = deps.memoryKib;
    this.#random = deps.random;
    this.#uuidOf = deps.uuidOf;
    this.#ports = ports;
    this.tools = new ToolProcesses(this, ports.queue);
    this.configFile = configFile;
  }

  get powered(): boolean {
    return this.#powered;
  }

  get frozen(): boolean {
    return this.#frozenReasons > 0;
  }

  /** How long processes have been able to run in this boot. */
  get upMs(): number {
    return this.now().bootMs - bootedMs;
  }

  get bootId(): string {
    return `${this.name}-boot-${this.#bootCount}`;
  }

  get isResponsive(): boolean {
    return this.agent?.alive === true && !this.agent.halted;
  }

  /** Reads both clocks. Boot time has the limited resolution that a real program gets. */
  now(): Now {
    const trueMs = this.#ports.queue.nowMs;
    const boot = this.clock.bootMs(trueMs);
    return { bootMs: Math.floor(boot / bootResolutionMs) * bootResolutionMs, monoMs: this.clock.monotonicMs(trueMs) };
  }

  /** Returns the first true time at which {@link now} shows at least this boot time. */
  trueMsAtBoot(bootMs: number): number {
    const visible = Math.ceil(bootMs / bootResolutionMs) * bootResolutionMs;
    return this.clock.trueMsAtBoot(visible) + 0.001;
  }

  generateNonce(): string {
    const part = (): string => this.#random.bits().toString(16).padStart(8, "0");
    return part() + part() + part() + part();
  }

  observation(): { readonly kind: "observed"; readonly guests: readonly GuestObservation[] } {
    const guests: GuestObservation[] = [];
    for (const process of this.hypervisor.processes.values()) {
      if (process.isDying && this.#ports.flaws.zombieIsGone === true) continue;
      guests.push({
        guest: process.guest,
        uuid: this.#uuidOf(process.guest),
        state: process.paused || this.frozenGuests.includes(process.guest) ? "paused" : "running",
        process: { pid: process.pid, startTicks: process.startTicks },
        startedAtMs: process.startedAtMs,
        autostart: this.autostart.has(process.guest),
        ...(process.isMoving && process.paused && { cause: "job" }),
      });
    }
    for (const guest of this.hypervisor.saved.keys())
      guests.push({ guest, uuid: this.#uuidOf(guest), state: "off", cause: "saved" });
    return { kind: "observed", guests };
  }

  setPolicy(policy: readonly PromisedGuest[]): void {
    this.policy = policy;
    this.policyReceivedMs = Number.POSITIVE_INFINITY;
    if (!this.isPolicyBroken) this.agent?.handle({ kind: "policy", guests: policy });
  }

  /** Makes the machine a member and starts its processes, at the first boot or when it is added. */
  join(): void {
    this.member = true;
    this.#ports.joined(this.node);
    this.#startDeadMan();
    this.#reconcileAgent();
  }

  wipeDisk(): void {
    this.disk.wipe();
    this.charter = undefined;
    this.wipedAtMs = this.#ports.queue.nowMs;
  }

  addOffReason(by: 1 | -1): void {
    this.#offReasons += by;
    if (this.#powered && this.#offReasons > 0) this.#powerOff();
    else if (!this.#powered && this.#offReasons === 0) this.#powerOn();
  }

  addFrozenReason(by: 1 | -1, blind = false): void {
    const before = this.frozen;
    this.#frozenReasons = Math.max(0, this.#frozenReasons + by);
    if (before === this.frozen) return;
    const { nowMs } = this.#ports.queue;
    if (this.frozen) {
      this.clock.freeze(nowMs);
      this.hypervisor.setFrozen(true);
      return;
    }
    this.clock.thaw(nowMs, blind);
    this.watchdog.thaw();
    this.waking = true;
    this.hypervisor.setFrozen(false);
    this.waking = false;
    this.deadMan?.unhalt();
    this.agent?.unhalt();
    this.standby?.wake();
    this.#reconcileAgent();
    if (this.#restartAtThaw) this.restartAgent();
    this.#restartAtThaw = false;
  }

  addAgentDownReason(by: 1 | -1): void {
    this.#agentDownReasons += by;
    this.#reconcileAgent();
  }

  /** No standby acts while the unit of the agent is stopped. */
  addPlannedStop(by: 1 | -1): void {
    if (by > 0) this.charter = undefined;
    this.addAgentDownReason(by);
  }

  restartAgent(): void {
    if (this.frozen) {
      this.#restartAtThaw = true;
      return;
    }
    this.addAgentDownReason(1);
    this.addAgentDownReason(-1);
  }

  #reconcileAgent(): void {
    // A frozen host starts nothing. This method is called again at the thaw.
    if (this.frozen) return;
    const wanted = this.member && this.#powered && this.#agentDownReasons === 0;
    if (wanted && this.agent === undefined) {
      const { queue } = this.#ports;
      const settledMs = this.disk.settledAtMs(queue.nowMs);
      if (settledMs > queue.nowMs) {
        // A killed process does not exit, or release its store, until its pending write has completed.
        queue.at(settledMs + 0.001, this.#onDiskSettled, undefined);
        return;
      }
      this.agent = new AgentProcess(this, this.#ports);
      this.agent.start();
    } else if (!wanted && this.agent !== undefined) {
      this.agent.crash();
      this.agent = undefined;
      this.#startStandbySoon();
    }
  }

  #startStandbySoon(): void {
    const start = (): void => {
      if (this.agent !== undefined || this.charter === undefined) return;
      if (this.frozen || this.deadMan?.halted === true) this.#startStandbySoon();
      else this.standby ??= new StandbyProcess(this, this.#ports);
      this.standby?.wake();
    };
    this.#ports.queue.after(this.standby === undefined ? standbyStartMs : 50, start, undefined);
  }

  #startDeadMan(): void {
    if (!this.isHypervisor) return;
    this.deadMan = new DeadManProcess(this, this.#ports);
    this.deadMan.start();
  }

  #powerOff(): void {
    this.#powered = false;
    this.#frozenReasons = 0;
    this.#reconcileAgent();
    this.deadMan?.crash();
    this.deadMan = undefined;
    this.hypervisor.powerOff();
    this.tools.powerOff();
    this.watchdog.powerOff();
    this.disk.powerLoss();
    for (const listener of this.onPowerOff) listener();
    this.feed = undefined;
    this.charter = undefined;
    this.standby = undefined;
    this.extendedLease = undefined;
    this.stoppedMs = 0;
    this.frozenGuests = [];
    this.surrenderedGuests = [];
    this.undoneResumes = [];
    this.holdsWrites = false;
  }

  #powerOn(): void {
    this.#powered = true;
    this.#bootCount += 1;
    this.clock.reboot(this.#ports.queue.nowMs, bootedMs);
    this.hypervisor.powerOn();
    this.#ports.log(this.name, "is up again");
    if (!this.member) return;
    this.#startDeadMan();
    for (const guest of this.autostart) this.hypervisor.call("start", guest, true, () => {});
    this.#reconcileAgent();
  }
}
