import {
  type BlockerPort,
  type CallOutcome,
  type DeadManAction,
  DeadManLoop,
  type DeadManObservation,
  type DeadManPorts,
  type FreezerPort,
  holderRemainingMs,
  withExtension,
} from "@berth/claims";
import type { Scheduled } from "../time/event-queue.ts";
import type { DeadManCore } from "./builds.ts";
import type { GuestProcess } from "./guest-process.ts";
import type { HostPorts, ProcessHost } from "./host-ports.ts";
import type { Operation } from "./hypervisor.ts";

/**
 * Simulates the dead-man's process, which polls one tmpfs file, and suspends and kills guests at the deadline.
 *
 * The dead-man keeps running when the agent is stopped or gone. A poll long before the deadline only updates the
 * heartbeat, so the simulator skips most of those (`idlePollMs`) and follows the state machine's own schedule near the
 * deadline.
 */
const idlePollMs = 500;
/** How long the dead-man waits for libvirt to report a guest's state. */
const stateDeadlineMs = 100;
/** The one server of the kernel's clients. */
const storagePaths = [{ address: "nas", port: 2049 }];
/** How long `ip` takes. */
const blockMs = 20;
/** How long an operator takes to reboot a fenced host that status asks to be rebooted. */
const operatorMs = 15_000;

export class DeadManProcess {
  readonly #machine: ProcessHost;
  readonly #ports: HostPorts;
  readonly #core: DeadManCore;
  readonly #loop: DeadManLoop;
  #alive = true;
  #stopped = false;
  #awaitsOperator = false;
  #held: (() => void)[] = [];
  #timer: Scheduled | undefined;
  #onPoll = (): void => this.#whenAwake(() => this.#loop.poll());

  constructor(machine: ProcessHost, ports: HostPorts) {
    this.#machine = machine;
    this.#ports = ports;
    this.#core = ports.builds.deadMan();
    this.#loop = new DeadManLoop({ machine: this.#core, ports: this.#loopPorts() });
  }

  start(): void {
    const { bootId, disk } = this.#machine;
    const owned = "owned/";
    const guests = [...disk.records.keys()]
      .filter((key) => key.startsWith(owned))
      .map((key) => key.slice(owned.length));
    this.#whenAwake(() => this.#loop.start(bootId, guests));
  }

  crash(): void {
    this.#alive = false;
    this.#ports.queue.cancel(this.#timer);
  }

  stop(): void {
    this.#stopped = true;
  }

  continue(): void {
    this.#stopped = false;
    this.unhalt();
  }

  /** After SIGCONT or a thaw, runs the deferred work and polls within one poll interval. */
  unhalt(): void {
    if (!this.#alive || this.halted) return;
    for (const work of this.#held.splice(0)) this.#whenAwake(work);
    const { queue, random, adversarial } = this.#ports;
    queue.cancel(this.#timer);
    const pollMs = this.#machine.configFile.profile.pollMs;
    this.#timer = queue.after(adversarial ? pollMs : random.between(0, pollMs), this.#onPoll, undefined);
  }

  get halted(): boolean {
    return this.#stopped || this.#machine.frozen;
  }

  #loopPorts(): DeadManPorts {
    const machine = this.#machine;
    const { hypervisor } = machine;
    return {
      now: () => machine.now(),
      wakeAt: (bootMs) => this.#schedule(bootMs),
      readFeed: () => {
        machine.storage.severCrashed();
        return withExtension(machine.feed, machine.extendedLease);
      },
      observe: (done) => {
        const slow = Math.min(hypervisor.slowness * 2, stateDeadlineMs);
        this.#ports.queue.after(slow, () => this.#hold(() => done(this.#observation())), undefined);
      },
      suspend: (guest, done) => this.#call("suspend", guest, done),
      releaseDisks: (guest, done) => this.#call("let-go", guest, done),
      sever: (guest) => machine.storage.sever(guest),
      kill: (action) => this.#kill(action),
      killTools: () => machine.tools.killAll(),
      freezer: this.#freezer(),
      blocker: this.#blocker(),
      publish: (verdict, now) => {
        const { feed } = machine;
        const isOver = feed === undefined || holderRemainingMs(feed.deadline, now) <= 0;
        machine.stoppedMs = isOver ? now.bootMs : Math.max(machine.stoppedMs, this.#loop.suspendedMs(now));
        const { frozen } = this.#core;
        machine.frozenGuests = frozen.map(({ guest }) => guest);
        machine.surrenderedGuests = frozen.filter(({ surrendered }) => surrendered).map(({ guest }) => guest);
        machine.undoneResumes = this.#core.undoneResumes;
        this.#noteHoldback();
        machine.heartbeat += 1;
        machine.watchdog.verdict = verdict;
      },
      log: ({ text }) => {
        if (this.#ports.verbose) this.#ports.log(machine.name, `dead-man: ${text}`);
      },
    };
  }

  #noteHoldback(): void {
    const { holdback } = this.#core;
    this.#machine.holdsWrites = holdback !== undefined && holdback.guests.length > 0;
    if (holdback?.isFenced !== true || this.#awaitsOperator) return;
    this.#awaitsOperator = true;
    const reboot = (): void => {
      if (!this.#alive) return;
      this.#ports.log(this.#machine.name, "an operator reboots the fenced host");
      this.#ports.resetHost(this.#machine.node);
    };
    this.#ports.queue.after(operatorMs, reboot, undefined);
  }

  #blocker(): BlockerPort {
    const { hypervisor, storage } = this.#machine;
    const later = (work: () => () => void): void => {
      const run = (): void => {
        if (this.#alive) this.#hold(work());
      };
      this.#ports.queue.after(blockMs, run, undefined);
    };
    return {
      block: (paths, _isNew, done) =>
        later(() => {
          const missing = storage.isBlocked ? [] : paths;
          if (storage.blockFaults === 0) storage.setBlocked(true);
          const outcome = storage.isBlocked ? { missing } : { missing, problem: "the rule was refused" };
          return () => done(outcome);
        }),
      unblock: (_paths, done) =>
        later(() => {
          storage.setBlocked(false);
          return () => done(undefined);
        }),
      findUnlisted: (done) =>
        later(() => {
          const listed = new Set(this.#machine.feed?.guests.map(({ guest }) => guest));
          const unlisted = [...hypervisor.processes.keys()].filter((guest) => !listed.has(guest));
          return () =>
            done(unlisted.map((guest) => ({ guest, paths: storage.isBlockable(guest) ? storagePaths : [] })));
        }),
    };
  }

  #freezer(): FreezerPort {
    const { hypervisor, storage } = this.#machine;
    const find = (guest: string, pid: number): GuestProcess | undefined => {
      const process = hypervisor.processes.get(guest);
      return process?.pid === pid ? process : undefined;
    };
    return {
      freeze: (guest) => {
        const process = hypervisor.processes.get(guest);
        if (process === undefined) return undefined;
        hypervisor.freeze(process);
        return { pid: process.pid, startTicks: process.startTicks };
      },
      inspect: (guest, { pid }) => {
        const process = find(guest, pid);
        if (process === undefined) return { kind: "gone" };
        if (process.isFrozen !== true || process.unkillable || process.isDying) return { kind: "executing" };
        const holdsLocks = storage.holdsLock(process);
        const waits = (holdsLocks || storage.usesKernelClient(guest)) && storage.isLostFor(guest);
        return { kind: "frozen", storage: waits ? "waits" : "responds", holdsLocks };
      },
      thaw: (guest, { pid }) => {
        const process = find(guest, pid);
        if (process !== undefined) hypervisor.thaw(process);
      },
    };
  }

  #call(operation: Operation, guest: string, done: (outcome: CallOutcome) => void): void {
    this.#machine.hypervisor.call(operation, guest, false, (result) =>
      this.#hold(() => done(result === "done" ? "done" : "failed")),
    );
  }

  /** Defers a result while the process is stopped, as the kernel would buffer it. */
  #hold(work: () => void): void {
    if (this.halted) this.#held.push(work);
    else this.#whenAwake(work);
  }

  /** Runs `work` unless the process is stopped or dead. Skipped work is made up at the next poll. */
  #whenAwake(work: () => void): void {
    if (!this.#alive || this.halted) return;
    try {
      work();
    } catch (error) {
      this.#ports.coreThrew(this.#machine.name, error);
    }
  }

  #schedule(nextWakeMs: number): void {
    const { queue } = this.#ports;
    queue.cancel(this.#timer);
    const machine = this.#machine;
    const next = machine.trueMsAtBoot(nextWakeMs);
    const deadline = withExtension(machine.feed, machine.extendedLease)?.deadline;
    const quietUntil = deadline === undefined ? 0 : machine.trueMsAtBoot(deadline.bootMs) - idlePollMs;
    const idle = queue.nowMs + idlePollMs;
    this.#timer = queue.at(idle < quietUntil ? Math.max(next, idle) : next, this.#onPoll, undefined);
  }

  #kill({ guest, process: known }: Extract<DeadManAction, { kind: "kill" }>): void {
    const { hypervisor } = this.#machine;
    const process = hypervisor.processes.get(guest);
    if (process === undefined) return;
    if (known !== undefined && (known.pid !== process.pid || known.startTicks !== process.startTicks)) return;
    if (this.#ports.verbose) this.#ports.log(this.#machine.name, `dead-man: kills ${guest}`);
    hypervisor.kill(process);
  }

  #observation(): DeadManObservation[] {
    const { hypervisor, storage, watchdog } = this.#machine;
    const isGuarded = typeof watchdog.guard === "number";
    const blind = !hypervisor.libvirtdUp || hypervisor.slowness * 2 > stateDeadlineMs;
    const isPresent = ({ isDying }: GuestProcess) => !isDying || this.#ports.flaws.zombieIsGone !== true;
    return [...hypervisor.processes.values()].filter(isPresent).map((process) => ({
      guest: process.guest,
      state:
        blind || process.unkillable || process.isDying || (process.isMoving && process.paused)
          ? "unknown"
          : process.paused
            ? "paused"
            : "running",
      process: { pid: process.pid, startTicks: process.startTicks },
      kernelStorage: storage.usesKernelClient(process.guest),
      ...(isGuarded && storage.isBlockable(process.guest) && { storagePaths }),
    }));
  }
}
