/**
 * Runs the protocol's state machine on real clocks, disk and network.
 *
 * Events are handled one at a time, each with one reading of both clocks. Each output batch is executed in the order
 * that `HostLoop` defines. Queued batches share one disk write.
 *
 * Once per renewal period, all hosts wake at the same wall-clock instant and do work that would soon be due. Renewals,
 * gossip and heartbeats are then sent together and wake each receiver only once. Missing that instant is harmless.
 */

import type { Configuration, DurableRecord, Host, HostEvent, Message, Now, Send, StartEvent } from "@berth/claims";
import { commonWake, GossipBatcher, HostLoop } from "@berth/claims";
import type { DeadManLink } from "@berth/dead-man/dead-man-link";
import type { StandbyLink } from "@berth/dead-man/standby/standby-link";
import type { RecordStore } from "@berth/fleet/store/record-store";
import type { PeerNetwork } from "@berth/p2p/peer-network";
import { WallTicks } from "@berth/runtime/clock/wall-ticks";
import { processTimer } from "@berth/runtime/process/process-timer";
import type { HostContext } from "./host-context.ts";
import type { LeaseWorker } from "./lease/lease-worker.ts";

export interface LoopDependencies extends Pick<HostContext, "clock" | "events"> {
  readonly machine: Host;
  readonly store: Pick<RecordStore, "put">;
  readonly link: Pick<DeadManLink, "writeFeed">;
  readonly standby?: Pick<StandbyLink, "publish">;
  readonly extender: Pick<LeaseWorker, "send" | "takeReports" | "stop">;
  readonly network: Pick<PeerNetwork, "self" | "send" | "broadcast" | "liveness">;
}

/** Resolution of `os.uptime()`. Wake-ups are rounded up to it, or the boot clock would see them as early. */
const tickMs = 10;
/** Keeps a delay within the range of Node's timers. The state machine normally asks for seconds. */
const timerMaxMs = 60_000;

export class ProtocolLoop {
  readonly #deps: LoopDependencies;
  readonly #gossip: GossipBatcher;
  readonly #loop: HostLoop;
  readonly #writes = new Set<Promise<void>>();
  #timer: NodeJS.Timeout | undefined;
  #commonTicks: WallTicks | undefined;
  #steppedAt: Now | undefined;
  #stepStartedMs = 0;

  constructor(dependencies: LoopDependencies) {
    const { machine, clock, link, extender, network, events, standby } = dependencies;
    this.#deps = dependencies;
    this.#gossip = new GossipBatcher(
      (push) => network.broadcast(push),
      processTimer,
      () => network.liveness().length,
    );
    this.#loop = new HostLoop({
      machine,
      ports: {
        now: () => {
          this.#steppedAt = clock.now();
          this.#stepStartedMs = performance.now();
          return this.#steppedAt;
        },
        wakeAt: (bootMs, now) => this.#schedule(bootMs, now),
        persist: (records, done) => this.#persist(records, done),
        stored: (records) => events.emit("persisted", records),
        feed: (feed) => link.writeFeed(feed),
        send: (send) => this.#send(send),
        beginAction: (action) => events.emit("action", action),
        log: (note) => events.emit("protocol-note", note),
        commandExtender: (command) => extender.send(command),
        publishCharter: standby && ((charter) => standby.publish("charter", charter)),
        takeReports: () => extender.takeReports(),
        failed: (error) => this.#failed(error),
      },
    });
  }

  get ended(): boolean {
    return this.#loop.ended;
  }

  /** The configuration does not depend on the time, so the last clock reading is reused. */
  get config(): Configuration {
    const { machine, clock } = this.#deps;
    return machine.summary(this.#steppedAt ?? clock.now()).config;
  }

  start(event: StartEvent): void {
    this.handle(event);
    if (!this.ended) this.#scheduleCommonWake(this.config.profile.renewMs);
  }

  handle(event: HostEvent): void {
    this.#loop.handle(event);
  }

  /** Waits for the records of all events so far. @returns false if they may not have reached the disk */
  async stored(): Promise<boolean> {
    await Promise.all(this.#writes);
    return !this.ended;
  }

  /**
   * Stops the loop between two batches. Nothing more is sent or started, as after a crash, which the protocol tolerates
   * at any time. Resolves when no write is in progress.
   */
  async freeze(): Promise<void> {
    this.#loop.end();
    this.#stopTimers();
    await Promise.allSettled([...this.#writes, this.#deps.extender.stop()]);
    this.#gossip.flush();
  }

  #scheduleCommonWake(renewMs: number): void {
    this.#commonTicks?.stop();
    this.#commonTicks = new WallTicks(renewMs, () => {
      this.handle(commonWake(renewMs));
      // Send pending gossip together with the renewal.
      this.#gossip.flushUnlessOverloaded();
      const wantedMs = this.ended ? renewMs : this.config.profile.renewMs;
      if (wantedMs !== renewMs) this.#scheduleCommonWake(wantedMs);
    });
  }

  #persist(records: readonly DurableRecord[], done: () => void): void {
    const write = this.#deps.store.put(records).then(done, (error: unknown) => this.#loop.fail(error));
    this.#writes.add(write);
    void write.finally(() => this.#writes.delete(write));
  }

  #send({ to, message }: Send): void {
    const { network } = this.#deps;
    if (to === "*" && message.kind === "gossip-push") this.#gossip.add(message);
    else if (to === "*") network.broadcast(message);
    else if (to === network.self) this.#toSelf(message);
    else network.send(to, message);
  }

  /** Delivers in a later turn of the event loop, so that the batch completes before the reply arrives. */
  #toSelf(message: Message): void {
    setImmediate(() => this.handle({ kind: "message", from: this.#deps.network.self, message }));
  }

  /** Timers do not count system suspend, so a timer that spans one fires late. */
  #schedule(nextWakeMs: number, now: Now): void {
    clearTimeout(this.#timer);
    const visible = Math.ceil(nextWakeMs / tickMs) * tickMs;
    const remainingMs = visible - now.bootMs - (performance.now() - this.#stepStartedMs);
    const waitMs = Math.min(timerMaxMs, Math.max(1, remainingMs));
    this.#timer = setTimeout(() => this.handle({ kind: "wake" }), waitMs);
  }

  #stopTimers(): void {
    clearTimeout(this.#timer);
    this.#commonTicks?.stop();
  }

  #failed(error: unknown): void {
    this.#stopTimers();
    this.#gossip.flush();
    this.#deps.events.emit("fatal", error);
  }
}
