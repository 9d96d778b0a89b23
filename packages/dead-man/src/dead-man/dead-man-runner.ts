import { setImmediate } from "node:timers/promises";
import {
  type BlockerPort,
  type DeadMan,
  type DeadManFeed,
  DeadManLoop,
  type DeadManObservation,
  type FreezerPort,
  type FrozenGuest,
  type GuestId,
  type HoldbackState,
  holderRemainingMs,
  type LogEvent,
  type Now,
  type ProcessIdentity,
} from "@berth/claims";
import type { FenceDriver, GuestFreezer, NamedGuest, TrackedGuest, WriteBlocker } from "@berth/drivers/fence-driver";
import type { HostClock } from "@berth/runtime/clock/host-clock";
import type { DeadManHeartbeat } from "../dead-man-link.ts";
import type { HostGuard } from "../watchdog/host-guard.ts";
import { FreedDisks } from "./freed-disks.ts";

/** Guests' storage use is recorded repeatedly, because it changes when a disk is added or a server restarts. */
const recordMs = 10_000;
/**
 * An unchanged heartbeat is repeated after this long, so that the agent finds a new one every 500 ms. The polls cannot
 * rest in the same way: a fence or the end of a hold moves the deadline closer, and D_A allows for only one poll.
 */
const heartbeatMs = 350;

export interface RunnerDependencies {
  readonly machine: DeadMan;
  readonly clock: HostClock;
  readonly driver: FenceDriver;
  readonly guard: Pick<HostGuard, "publish" | "report">;
  readonly readFeed: () => DeadManFeed | undefined;
  /** See `DeadManPorts.killTools`. */
  readonly killTools: () => boolean;
  readonly hasTools: () => boolean;
  /** See `DeadManHeartbeat.unrecorded`. */
  readonly unrecordedGuests: () => readonly GuestId[];
  readonly writeHeartbeat: (heartbeat: DeadManHeartbeat) => void;
  readonly log: (note: LogEvent) => void;
}

export interface RunnerInit {
  readonly bootId: string;
  /** Guests that this host owned when the store was last written. */
  readonly guests: readonly GuestId[];
  /** Guests that had released their disks when the previous dead-man ended. */
  readonly withoutDisks: readonly GuestId[];
  readonly frozen: readonly FrozenGuest[];
  readonly holdback?: HoldbackState;
  readonly degraded: readonly string[];
}

/** Freezes and kills are synchronous. Suspends and polls run in the background, so libvirt cannot delay a step. */
export class DeadManRunner {
  readonly #deps: RunnerDependencies;
  readonly #init: RunnerInit;
  readonly #processes = new Map<GuestId, ProcessIdentity>();
  #feed: DeadManFeed | undefined;
  #timer: NodeJS.Timeout | undefined;
  #polls = 0;
  #isStopping = false;
  #written = { text: "", bootMs: 0 };
  #expiredMs = 0;
  #nextRecordMs = 0;
  readonly #heldDisks = new HeldDisks();
  readonly #freedDisks: FreedDisks;
  readonly #loop: DeadManLoop;

  constructor(deps: RunnerDependencies, init: RunnerInit) {
    const { machine, clock, driver, guard, log } = deps;
    this.#deps = deps;
    this.#init = init;
    const reacquire = (guest: GuestId, staysPaused: boolean) => driver.reacquireDisks(this.#named(guest), staysPaused);
    this.#freedDisks = new FreedDisks({ take: reacquire }, { guests: init.withoutDisks });
    this.#loop = new DeadManLoop({
      machine,
      ports: {
        now: () => clock.now(),
        wakeAt: (bootMs, now) => {
          this.#polls += 1;
          this.#writeHeartbeat(now);
          this.#timer = setTimeout(() => this.#loop.poll(), Math.max(1, bootMs - now.bootMs));
        },
        readFeed: () => this.#readFeed(),
        observe: (done) => void this.#poll(done),
        suspend: (guest, done) => void driver.suspend(this.#named(guest)).then(done),
        releaseDisks: (guest, done) => void driver.releaseDisks(this.#named(guest)).then(done),
        sever: (guest) => driver.sever(this.#named(guest)),
        kill: ({ guest, process }) => this.#kill(guest, process),
        killTools: deps.killTools,
        ...(driver.freezer !== undefined && { freezer: this.#freezerPort(driver.freezer) }),
        ...(driver.blocker !== undefined && { blocker: this.#blockerPort(driver.blocker) }),
        publish: (verdict, now) => guard.publish(verdict, this.#feed, now),
        log: (note) => {
          this.#heldDisks.onEvent(note);
          this.#freedDisks.onEvent(note);
          log(note);
        },
      },
    });
  }

  start(): void {
    this.#loop.start(this.#init.bootId, this.#init.guests, this.#init.frozen, this.#init.holdback);
  }

  /** Suspends a guest under a valid lease. The heartbeat tells the agent that no operator has paused it. */
  suspend(guest: NamedGuest): Promise<unknown> {
    return this.#deps.driver.suspend(guest).finally(this.#loop.beginSuspend());
  }

  /**
   * Stops polling. If no listed guest or tool has a process, the verdict covers the rest of the lease, because no guest
   * starts without a dead-man. That is the case at the end of a host's shutdown, which an armed device would
   * cut short.
   */
  async stop(): Promise<void> {
    clearTimeout(this.#timer);
    const { driver, guard, clock, log } = this.#deps;
    this.#isStopping = true;
    this.#polls += 1;
    this.#writeHeartbeat(clock.now());
    const running = (await driver.poll(this.#guests())).filter(({ state }) => state !== "off");
    const [feed, now] = [this.#readFeed(), clock.now()];
    const coversMs = Math.max(now.bootMs, feed?.deadline.bootMs ?? 0);
    if (running.length === 0 && holderRemainingMs(feed?.deadline ?? now, now) > 0) {
      guard.publish({ coversMs, untilMs: Number.POSITIVE_INFINITY }, this.#feed, now);
      // The agent lists a tool before it withdraws a verdict, so this order misses none.
      if (this.#deps.hasTools()) guard.publish(undefined, this.#feed, now);
    } else if (running.length > 0 && guard.report(now).isArmed)
      log({
        level: "info",
        code: "WATCHDOG_ARMED",
        text: `${running.length} guests are still running: the watchdog device stays armed`,
      });
    await driver.close();
  }

  /** If the feed is unreadable or from another boot, the cached one stays in effect. */
  #readFeed(): DeadManFeed | undefined {
    const feed = this.#deps.readFeed();
    if (feed?.bootId === this.#init.bootId) this.#feed = feed;
    return feed;
  }

  #freezerPort(freezer: GuestFreezer): FreezerPort {
    return {
      freeze: (guest) => freezer.freeze(this.#named(guest)),
      inspect: (guest, process) => freezer.inspect(guest, process),
      thaw: (guest, process) => freezer.thaw(guest, process),
    };
  }

  /** A change waits for the heartbeat of its poll, so that a restarted dead-man knows of every block. */
  #blockerPort(blocker: WriteBlocker): BlockerPort {
    return {
      block: (paths, isNew, done) =>
        void setImmediate()
          .then(() => blocker.block(paths, isNew))
          .then(done),
      unblock: (paths, done) =>
        void setImmediate()
          .then(() => blocker.unblock(paths))
          .then(done),
      findUnlisted: (done) => void blocker.findUnlisted(new Set(this.#guests().map(({ guest }) => guest))).then(done),
    };
  }

  #kill(guest: GuestId, recorded: ProcessIdentity | undefined): void {
    if (this.#deps.driver.kill(this.#named(guest), recorded) === "failed")
      this.#deps.log({
        level: "alarm",
        code: "KILL_FAILED",
        text: `${guest}: the kernel refused to kill its process`,
        guest,
      });
  }

  async #poll(done: (guests: readonly DeadManObservation[]) => void): Promise<void> {
    const guests = this.#guests();
    const listed = new Set(guests.map(({ guest }) => guest));
    for (const guest of this.#processes.keys()) if (!listed.has(guest)) this.#processes.delete(guest);
    const observed = await this.#deps.driver.poll(guests);
    for (const { guest, process } of observed) if (process !== undefined) this.#processes.set(guest, process);
    // Holding writes back replaces a reset, and may end in one, so a host without a watchdog device does neither.
    const isGuarded = typeof this.#deps.guard.report(this.#deps.clock.now()).guard === "number";
    const holds = isGuarded || this.#deps.machine.holdback !== undefined;
    done(holds ? observed : observed.map(({ storagePaths: _, ...observation }) => observation));
  }

  #guests(): readonly TrackedGuest[] {
    const listed = this.#feed?.guests ?? this.#init.guests.map((guest) => ({ guest, uuid: "", process: undefined }));
    return listed.map(({ guest, uuid, process }) => {
      const known = process ?? this.#processes.get(guest);
      return known === undefined ? { guest, uuid } : { guest, uuid, process: known };
    });
  }

  #named(guest: GuestId): NamedGuest {
    return { guest, uuid: this.#feed?.guests.find((listed) => listed.guest === guest)?.uuid ?? "" };
  }

  #writeHeartbeat(now: Now): void {
    const { guard, driver, machine } = this.#deps;
    const { frozen, holdback, undoneResumes } = machine;
    const { bootId, degraded } = this.#init;
    const { problem, ...report } = guard.report(now);
    const reasons = problem === undefined ? this.#heldDisks.messages : [problem, ...this.#heldDisks.messages];
    const expired = this.#feed === undefined || holderRemainingMs(this.#feed.deadline, now) <= 0;
    this.#expiredMs = expired ? now.bootMs : Math.max(this.#expiredMs, this.#loop.suspendedMs(now));
    this.#freedDisks.noteFrozen(frozen);
    if (!expired) this.#freedDisks.reacquireAll(this.#feed?.guests ?? [], frozen);
    driver.severOrphans?.();
    if (!expired && now.bootMs >= this.#nextRecordMs) {
      driver.recordStorage(this.#guests());
      this.#nextRecordMs = now.bootMs + recordMs;
    }
    const unrecorded = this.#deps.unrecordedGuests();
    const state = {
      expired,
      expiredMs: this.#expiredMs,
      libvirtUp: driver.up,
      ...report,
      ...(this.#isStopping && { isArmed: false }),
      degraded: [...degraded, ...driver.degraded, ...reasons],
      withoutDisks: this.#freedDisks.guests,
      frozen,
      ...(holdback && { holdback }),
      ...(unrecorded.length > 0 && { unrecorded }),
      ...(undoneResumes.length > 0 && { undoneResumes }),
    };
    const text = JSON.stringify(state);
    if (text === this.#written.text && now.bootMs < this.#written.bootMs + heartbeatMs) return;
    this.#written = { text, bootMs: now.bootMs };
    this.#deps.writeHeartbeat({ pid: process.pid, poll: this.#polls, bootId, at: now, ...state });
  }
}

class HeldDisks {
  readonly #guests = new Set<GuestId>();

  onEvent({ code, guest }: LogEvent): void {
    if (code === "DEADLINE_AHEAD") this.#guests.clear();
    if (guest === undefined) return;
    if (code === "DISK_HELD") this.#guests.add(guest);
    else if (code === "DISK_LET_GO" || code === "KILLED") this.#guests.delete(guest);
  }

  get messages(): readonly string[] {
    return [...this.#guests].map((guest) => `${guest} is paused and holds its disks until this host has a lease again`);
  }
}
