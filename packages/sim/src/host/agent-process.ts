import {
  type BatchTimer,
  commonWake,
  type DeadManFeed,
  type DurableRecord,
  GossipBatcher,
  type Host,
  type HostEvent,
  HostLoop,
  type LogEvent,
  type LoopPorts,
  type Message,
  ObservationOrder,
  type PromisedGuest,
  recordKey,
  type Send,
  withExtension,
} from "@berth/claims";
import type { Notice } from "../data/notice.ts";
import { RecordDriver } from "../data/record-driver.ts";
import { isDisplacedKey, isRecordKey, storedRecord } from "../data/record-files.ts";
import { JobDriver } from "../jobs/job-driver.ts";
import { isJobKey } from "../jobs/job-files.ts";
import { runsOldRelease } from "../replicas/mirror.ts";
import { type StoresListener, startProbing } from "../storage/store-probing.ts";
import { startSampling } from "../storage/write-sampling.ts";
import type { Scheduled } from "../time/event-queue.ts";
import { ActionExecutor } from "./action-executor.ts";
import { createOldHost } from "./builds.ts";
import type { HostPorts, ProcessHost } from "./host-ports.ts";
import { LeaseThread } from "./lease-thread.ts";
import { RequestQueue } from "./request-queue.ts";

/**
 * Simulates one agent run: the protocol's state machine and the loop that drives it, as in the real agent.
 *
 * Each event is handled with one reading of the clocks. The resulting batch is executed strictly in order: persist and
 * wait for the disk, replace the dead-man's file, send, act. Batches run one after another. A stopped process (SIGSTOP,
 * or a frozen host) handles nothing: messages wait in its sockets, and disk completions in the kernel. A crashed
 * process loses everything that it had not handed to the kernel.
 */
const housekeepingMs = 500;
/** Delay of the dead-man's file with the flaw `actsBeforeFeed`. */
const feedLateMs = 1000;
/** Number of events that a stopped process's sockets buffer. Further events are lost. */
const backlogMax = 5000;

export class AgentProcess {
  readonly machine: ProcessHost;
  /** Guests whose process this agent run has reported as unresponsive. */
  readonly stuck = new Set<string>();
  /** Set only in fleets whose guests have data. */
  readonly records: RecordDriver | undefined;
  /** Set only in fleets that get jobs. */
  readonly jobs: JobDriver | undefined;
  onStores: StoresListener | undefined;
  readonly leaseThread: LeaseThread;
  /** Whether the agent's run number is durable, so that it may send messages. */
  hasStarted = false;
  /** The policy that this agent run has loaded, if any. */
  policy: readonly PromisedGuest[] | undefined;
  readonly #ports: HostPorts;
  readonly #core: Host;
  readonly #loop: HostLoop;
  #alive = true;
  #stopped = false;
  #stalls = 0;
  #backlog: HostEvent[] = [];
  #held: (() => void)[] = [];
  #wake: Scheduled | undefined;
  readonly #observations = new ObservationOrder();
  readonly #executor: ActionExecutor;
  readonly #gossip: GossipBatcher;
  readonly #requests: RequestQueue;
  #sinceObserved = 0;
  #observedAtMs = 0;
  #sincePeerReport = 0;
  #hypervisorUp: boolean | undefined;
  #heartbeatSeen = -1;
  #onWake = (): void => {
    this.#wake = undefined;
    this.handle({ kind: "wake" });
  };
  #onHousekeeping = (): void => this.#housekeeping();
  #onObserved = (event: ReturnType<ProcessHost["observation"]>): void => {
    const end = (): void => {
      if (this.#observations.end(() => this.handle(event))) this.observe();
    };
    if (this.records === undefined) end();
    else this.whenAwake(() => this.records?.onPolled(event.guests, this.#observedAtMs, end));
  };

  constructor(machine: ProcessHost, ports: HostPorts) {
    this.machine = machine;
    this.#ports = ports;
    const seed = ports.random.bits();
    const isOld = runsOldRelease(ports.mirrors, machine.node);
    this.#core = (isOld ? createOldHost : ports.builds.host)({
      host: machine.identity,
      machine: machine.name,
      fleet: ports.fleet,
      seed,
      ...ports.settings,
      standby: ports.hasStandby(machine.node),
      hypervisor: machine.isHypervisor,
    });
    this.#gossip = new GossipBatcher((push) => ports.send(machine.node, "*", push), this.#timer());
    this.#executor = new ActionExecutor(this, ports, (end) => this.#onActionEnded(end));
    this.leaseThread = new LeaseThread(this, ports);
    this.#requests = new RequestQueue(ports.queue, (event) => this.handle(event));
    const core = ports.flaws.answersDuplicatesEarly === true ? this.#answeringEarly() : this.#core;
    this.#loop = new HostLoop({ machine: core, ports: this.#loopPorts() });
    this.records = ports.data.all.length === 0 ? undefined : new RecordDriver(this, ports);
    this.jobs = ports.jobs && new JobDriver(this, ports, ports.jobs());
  }

  get core(): Host {
    return this.#core;
  }

  get preparesRestart(): boolean {
    return this.#core.summary(this.machine.now()).preparesRestart === true;
  }

  get alive(): boolean {
    return this.#alive;
  }

  get stopped(): boolean {
    return this.#stopped || this.machine.frozen;
  }

  get halted(): boolean {
    return this.#stalls > 0 || this.stopped;
  }

  start(): void {
    const { machine } = this;
    const durable = [...machine.disk.records].flatMap(([key, value]) =>
      isRecordKey(key) || isDisplacedKey(key) || isJobKey(key) ? [] : (value as DurableRecord),
    );
    const feed = withExtension(machine.feed, machine.extendedLease);
    const nonce = machine.generateNonce();
    const base = { kind: "start" as const, durable, bootId: machine.bootId, config: machine.configFile, nonce };
    this.handle({ ...base, charter: machine.charter, ...(feed && { feed }) });
    this.handle({ kind: "members", hosts: this.#ports.members() });
    this.records?.start();
    this.jobs?.start();
    if (machine.isHypervisor && this.#ports.settings.storeFailoverMs !== undefined)
      this.onStores = startProbing(this, this.#ports);
    if (machine.isHypervisor && this.#ports.fenceExpiresLocks) startSampling(this, this.#ports);
    if (!machine.isPolicyBroken) this.handle({ kind: "policy", guests: machine.policy });
    this.#housekeeping();
    this.#scheduleAlignedWake();
    this.#ports.agentStarted(machine.node);
  }

  /** Kills the process. Operations that it has handed to the kernel still complete. */
  crash(): void {
    this.#alive = false;
    this.#ports.queue.cancel(this.#wake);
    this.#backlog = [];
    this.#held = [];
    this.#loop.end();
  }

  stop(): void {
    this.#stopped = true;
  }

  continue(): void {
    this.#stopped = false;
    this.unhalt();
  }

  /** Blocks only the main thread (1), or unblocks it (-1). */
  stall(by: 1 | -1): void {
    this.#stalls += by;
    this.unhalt();
  }

  /** After SIGCONT or a thaw, handles the queued work in its order of arrival. */
  unhalt(): void {
    if (this.#alive) this.leaseThread.resume();
    if (!this.#alive || this.halted) return;
    const held = this.#held;
    this.#held = [];
    for (const work of held) work();
    const backlog = this.#backlog;
    this.#backlog = [];
    for (const event of backlog) this.handle(event);
    this.handle({ kind: "wake" });
    this.observe();
  }

  receive(from: string, message: Message): void {
    this.#requests.take({ kind: "message", from, message }, this.machine.requestCost);
  }

  handle(event: HostEvent): void {
    if (!this.#alive) return;
    if (this.halted) {
      if (event.kind !== "wake" && this.#backlog.length < backlogMax) this.#backlog.push(event);
      return;
    }
    if (event.kind === "policy") {
      this.policy = event.guests;
      this.machine.policyReceivedMs = this.#ports.queue.nowMs;
    }
    this.#ports.delivered(this.machine.node, event);
    if (event.kind !== "policy" || this.records === undefined) this.#loop.handle(event);
    else this.records.onPolicy(event.guests, () => this.#loop.handle(event));
  }

  /** Calls `done` once the records of all events so far are durable. */
  whenStored(done: () => void): void {
    this.machine.disk.write([], () => this.whenAwake(done));
  }

  onPeerUp(host: string): void {
    this.records?.onPeerUp(host);
    this.jobs?.onPeerUp(host);
  }

  onPeerDown(host: string): void {
    this.records?.onPeerDown(host);
    this.jobs?.onPeerDown(host);
  }

  onNotice(from: string, notice: Notice): void {
    if (notice.kind === "job-call" || notice.kind === "job-answer") this.jobs?.onNotice(from, notice);
    else this.records?.onNotice(from, notice);
  }

  observe(): void {
    if (!this.#alive || !this.machine.isHypervisor) return;
    if (!this.#observations.request()) return;
    this.#sinceObserved = 0;
    this.#reportCapacity();
    if (!this.machine.hypervisor.libvirtdUp) return;
    this.#observations.begin();
    this.#observedAtMs = this.records?.nowMs ?? 0;
    // The result reflects a time between request and response, so events in between make it stale.
    const { random, adversarial, steady, queue } = this.#ports;
    const delay = steady ? 2 : adversarial && random.chance(0.1) ? random.between(20, 200) : random.between(1, 5);
    queue.after(this.machine.hypervisor.beginList(delay), this.#onObserved, this.machine.observation());
  }

  /** Sends the answers of a batch without records past the batches that still wait for the disk. */
  #answeringEarly(): Pick<Host, "step" | "takeReady"> {
    const isAnswer = ({ message: { kind } }: Send) => kind === "prepare-reply" || kind === "accept-reply";
    return {
      step: (event, now) => this.#core.step(event, now),
      takeReady: () => {
        const ready = this.#core.takeReady();
        if (ready.persist.length > 0) return ready;
        for (const { to, message } of ready.send.filter(isAnswer)) this.#ports.send(this.machine.node, to, message);
        return { ...ready, send: ready.send.filter((send) => !isAnswer(send)) };
      },
    };
  }

  /** Builds the loop's ports. Each flaw makes a port violate its contract. */
  #loopPorts(): LoopPorts {
    const { machine } = this;
    const { queue, flaws } = this.#ports;
    return {
      now: () => machine.now(),
      wakeAt: (bootMs) => this.#scheduleWake(bootMs),
      persist: (records, done) => {
        const writes = records.map((record) => ({
          key: recordKey(record),
          value: record.value === null ? undefined : record,
        }));
        machine.disk.write(writes, flaws.sendsBeforePersist === true ? () => {} : () => this.whenAwake(done));
        if (flaws.sendsBeforePersist === true) done();
      },
      stored: (records) => {
        this.hasStarted = true;
        if (flaws.recordsClaimLate !== true) this.records?.machines.events.onPersisted(records);
      },
      feed: (feed) => {
        if (flaws.actsBeforeFeed === true) queue.after(feedLateMs, () => this.#writeFeed(feed), undefined);
        else this.#writeFeed(feed);
      },
      send: ({ to, message }) => {
        if (to === "*" && message.kind === "gossip-push") this.#gossip.add(message);
        else this.#ports.send(machine.node, to, message);
      },
      beginAction: (action) => this.#executor.perform(action),
      log: (note) => this.#log(note),
      commandExtender: (order) => this.leaseThread.order(order),
      publishCharter: (charter) => {
        const votes = charter.votes ?? (flaws.keepsCharterVotes === true ? machine.charter?.votes : undefined);
        if (this.#ports.hasStandby(machine.node)) machine.charter = { ...charter, votes };
      },
      takeReports: () => this.leaseThread.takeReports(),
      failed: (error) => this.#ports.coreThrew(machine.name, error),
    };
  }

  /** The timer's work is dropped if the process has crashed, and deferred while the process is stopped. */
  #timer(): BatchTimer {
    const { queue } = this.#ports;
    return {
      nowMs: () => queue.nowMs,
      after: (ms, work) => {
        const waiting = queue.after(ms, () => this.whenAwake(work), undefined);
        return () => queue.cancel(waiting);
      },
    };
  }

  /** Defers `work` while the process is halted, as the kernel buffers results for it. A crash drops it. */
  whenAwake(work: () => void): void {
    if (!this.#alive) return;
    if (this.halted) this.#held.push(work);
    else work();
  }

  #log(note: LogEvent): void {
    const { code, guest, level, text } = note;
    this.records?.machines.events.onProtocolNote(note);
    if (code === "GUEST_STUCK" && guest !== undefined) this.stuck.add(guest);
    if (this.#ports.verbose) this.#ports.log(this.machine.name, `${level === "alarm" ? "ALARM " : ""}${text}`);
  }

  #writeFeed(feed: DeadManFeed): void {
    if (this.#alive && !this.halted) this.machine.feed = feed;
    this.machine.watchdog.wake();
  }

  #onActionEnded(end: HostEvent): void {
    this.#observations.actionEnded(() => this.handle(end));
    this.observe();
  }

  #scheduleWake(nextWakeMs: number): void {
    // A timer takes at least a millisecond, even when it is overdue.
    const at = Math.max(this.machine.trueMsAtBoot(nextWakeMs), this.#ports.queue.nowMs + 1);
    if (this.#wake?.live === true) {
      if (this.#wake.at <= at) return;
      this.#ports.queue.cancel(this.#wake);
    }
    this.#wake = this.#ports.queue.at(at, this.#onWake, undefined);
  }

  /** Schedules the fleet-wide aligned wakeup, at which renewals that may be sent early go out together. */
  #scheduleAlignedWake(): void {
    if (!this.#alive) return;
    const { renewMs } = this.machine.configFile.profile;
    const { queue } = this.#ports;
    queue.at(
      Math.floor(queue.nowMs / renewMs + 1) * renewMs + 0.01 * this.machine.node,
      () => {
        if (this.#alive && !this.halted) {
          this.handle(commonWake(renewMs));
          this.#gossip.flushUnlessOverloaded();
        }
        this.#scheduleAlignedWake();
      },
      undefined,
    );
  }

  #housekeeping(): void {
    if (!this.#alive) return;
    this.#ports.queue.after(housekeepingMs, this.#onHousekeeping, undefined);
    if (this.halted) return;
    const { machine } = this;
    if (machine.heartbeat !== this.#heartbeatSeen) {
      this.#heartbeatSeen = machine.heartbeat;
      const { stoppedMs, frozenGuests: frozen, surrenderedGuests: surrendered, undoneResumes } = machine;
      const { guard, isArmed } = machine.watchdog;
      this.records?.machines.recorder.beforeSurrender(surrendered);
      this.handle({
        kind: "dead-man-alive",
        ...(guard !== undefined && { guard }),
        isArmed,
        stoppedMs,
        frozen,
        surrendered,
        undoneResumes,
        holdsWrites: machine.holdsWrites,
      });
    }
    this.#reportRemains();
    this.#sinceObserved += 1;
    if (this.#sinceObserved >= 2) this.observe();
    this.#sincePeerReport += 1;
    if (this.#sincePeerReport < 4) return;
    this.#sincePeerReport = 0;
    this.handle({ kind: "peers-heard", peers: this.#ports.reachablePeers(machine.node) });
  }

  /** Reports the guests that have left state here. Needed only if retention is short enough to delete registers. */
  #reportRemains(): void {
    if (this.#ports.settings.retentionMs === undefined) return;
    const { hypervisor, disk, node } = this.machine;
    const { data } = this.#ports;
    // A renamed guest may have left only a domain or a record that is not written yet.
    const isKnown = (guest: string) =>
      data.on(node, guest)?.on(node).definitions.has(guest) || this.records?.machines.records.get(guest) !== undefined;
    const recorded = data.names.filter(
      (guest) => storedRecord(disk, guest) !== undefined || (data.isReused(guest) && isKnown(guest)),
    );
    this.handle({ kind: "remains", guests: [...hypervisor.processes.keys(), ...hypervisor.saved.keys(), ...recorded] });
  }

  #reportCapacity(): void {
    const up = this.machine.hypervisor.libvirtdUp;
    if (this.#hypervisorUp === up) return;
    this.#hypervisorUp = up;
    const { memoryKib } = this.machine;
    this.handle({
      kind: "capacity",
      weight: 1,
      memoryFreeKib: memoryKib,
      memoryForGuestsKib: memoryKib,
      hypervisorUp: up,
    });
    this.records?.onHypervisorChanged(up);
  }
}
