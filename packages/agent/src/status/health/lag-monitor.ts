import { peerTiming } from "@berth/p2p/peer-timing";
import { LoopLag, lagPeriodMs } from "@berth/runtime/clock/loop-lag";
import { MemorySaver } from "@berth/runtime/process/memory-saver";
import type { HostContext } from "../../core/host-context.ts";
import type { Service } from "../../core/service.ts";

/** How long a stall is reported after it happened. */
const reportMs = 60_000;

type Context = Pick<HostContext, "home" | "clock" | "eventLog" | "ownership">;

/** Reports stalls of a quarter of the lease or more, which can cost the lease if the lease thread has no quorum. */
export class LagMonitor implements Service {
  readonly #context: Context;
  readonly #lag: LoopLag;
  readonly #saver = new MemorySaver();
  #worstMs = 0;
  #worstAtMs = 0;

  constructor(context: Context) {
    this.#context = context;
    // Sample no more often than the peer network wakes the process anyway.
    this.#lag = new LoopLag(Math.max(lagPeriodMs, peerTiming(context.home.founding.profile.fenceMs).tickMs));
  }

  get degraded(): readonly string[] {
    if (this.#worstMs === 0) return [];
    return [`${stallText(this.#worstMs)}: such a stall can cost the host its lease`];
  }

  tick(): void {
    const { clock, ownership, eventLog } = this.#context;
    this.#saver.sample();
    const stallMs = this.#lag.takeMaximumMs();
    const { bootMs } = clock.now();
    if (bootMs - this.#worstAtMs > reportMs) this.#worstMs = 0;
    if (stallMs <= this.#worstMs || stallMs < ownership.standing().config.profile.fenceMs / 4) return;
    this.#worstMs = stallMs;
    this.#worstAtMs = bootMs;
    eventLog.write({ level: "warning", code: "AGENT_STALLED", text: stallText(stallMs) });
  }

  stop(): void {
    this.#lag.stop();
  }
}

function stallText(ms: number): string {
  return `this agent stalled for ${Math.round(ms)} ms`;
}
