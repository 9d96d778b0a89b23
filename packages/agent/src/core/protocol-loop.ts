/**
 * Runs the protocol's state machine on real clocks, disk and network.
 *
 * Events go in one at a time, each with one reading of both clocks. Each output batch is carried out in the order of
 * `HostLoop`. Waiting batches share one write.
 *
 * Once per renewal period every host wakes at the same wall-clock instant and does early what would soon be due. Renewals, gossip
 * and heartbeats then leave together and wake each receiver once. A host that misses that instant loses nothing.
 */

import type { Configuration, DurableRecord, Host, HostEvent, Message, Now, Send, StartEvent } from "@berth/claims";
import { commonWake, GossipBatcher, HostLoop } from "@berth/claims";
import type { PeerNetwork } from "@berth/p2p/peer-network";
import { WallTicks } from "@berth/runtime/clock/wall-ticks";
import { processTimer } from "@berth/runtime/process/process-timer";
import type { DeadManLink } from "../dead-man/dead-man-link.ts";
import type { RecordStore } from "../store/record-store.ts";
import type { HostContext } from "./host-context.ts";
import type { LeaseWorker } from "./lease/lease-worker.ts";

export interface LoopDependencies extends Pick<HostContext, "clock" | "events"> {
  readonly machine: Host;
  readonly store: Pick<RecordStore, "put">;
  readonly link: Pick<DeadManLink, "writeFeed">;
  readonly keeper: Pick<LeaseWorker, "order" | "takeReports" | "stop">;
  readonly network: Pick<PeerNetwork, "self" | "send" | "broadcast" | "members">;
}

/** `os.uptime()` ticks every 10 ms: to wake between two ticks would be too early by the clock that decides. */
const tickMs = 10;
/** Node's timers end here; the machine asks for seconds. */
const timerMaxMs = 60_000;

export class ProtocolLoop {
  readonly #deps: LoopDependencies;
  readonly #gossip: GossipBatcher;
  readonly #loop: HostLoop;
  readonly #writes = new Set<Promise<void>>();
  #timer: NodeJS.Timeout | undefined;
  #common: WallTicks | undefined;
  #steppedAt: Now | undefined;
  #beganMs = 0;

  constructor(dependencies: LoopDependencies) {
    const { machine, clock, link, keeper, network, events } = dependencies;
    this.#deps = dependencies;
    this.#gossip = new GossipBatcher(
      (push) => network.broadcast(push),
      processTimer,
      () => network.members().length,
    );
    this.#loop = new HostLoop({
      machine,
      ports: {
        now: () => {
          this.#steppedAt = clock.now();
          this.#beganMs = performance.now();
          return this.#steppedAt;
        },
        wakeAt: (bootMs, now) => this.#schedule(bootMs, now),
        persist: (records, done) => this.#persist(records, done),
        stored: (records) => events.emit("persisted", records),
        feed: (feed) => link.writeFeed(feed),
        send: (send) => this.#send(send),
        act: (act) => events.emit("action", act),
        note: (note) => events.emit("protocol-note", note),
        order: (order) => keeper.order(order),
        takeReports: () => keeper.takeReports(),
        failed: (error) => this.#failed(error),
      },
    });
  }

  get ended(): boolean {
    return this.#loop.ended;
  }

  /** The configuration in force; it has nothing to do with the time, so no clock is read for it. */
  get config(): Configuration {
    const { machine, clock } = this.#deps;
    return machine.standing(this.#steppedAt ?? clock.now()).config;
  }

  /** The first event; starts the fleet-wide wake-ups. */
  start(event: StartEvent): void {
    this.handle(event);
    if (!this.ended) this.#scheduleCommonWake(this.config.profile.renewMs);
  }

  /** Takes one event. After the end nothing is taken any more. */
  handle(event: HostEvent): void {
    this.#loop.handle(event);
  }

  /**
   * Stops between two batches: nothing more is sent or begun, as if the process had crashed, which the protocol allows for
   * at any moment. Resolves when no write is under way.
   */
  async freeze(): Promise<void> {
    this.#loop.end();
    this.#stopTimers();
    await Promise.allSettled([...this.#writes, this.#deps.keeper.stop()]);
    this.#gossip.flush();
  }

  #scheduleCommonWake(renewMs: number): void {
    this.#common?.stop();
    this.#common = new WallTicks(renewMs, () => {
      this.handle(commonWake(renewMs));
      // Pending gossip leaves with the renewal.
      this.#gossip.flushIfCalm();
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
    if (to === "*" && message.kind === "gossip-push") this.#gossip.take(message);
    else if (to === "*") network.broadcast(message);
    else if (to === network.self) this.#toSelf(message);
    else network.send(to, message);
  }

  /** Comes back like a peer's message: in a later turn, so that this batch is complete before its reply arrives. */
  #toSelf(message: Message): void {
    setImmediate(() => this.handle({ kind: "message", from: this.#deps.network.self, message }));
  }

  /** A sleep in between makes a timer come late, and after a sleep all do. */
  #schedule(nextWakeMs: number, now: Now): void {
    clearTimeout(this.#timer);
    const visible = Math.ceil(nextWakeMs / tickMs) * tickMs;
    const leftMs = visible - now.bootMs - (performance.now() - this.#beganMs);
    const waitMs = Math.min(timerMaxMs, Math.max(1, leftMs));
    this.#timer = setTimeout(() => this.handle({ kind: "wake" }), waitMs);
  }

  #stopTimers(): void {
    clearTimeout(this.#timer);
    this.#common?.stop();
  }

  #failed(error: unknown): void {
    this.#stopTimers();
    this.#gossip.flush();
    this.#deps.events.emit("fatal", error);
  }
}
