/**
 * Lanes limit the number of concurrent hypervisor actions by kind.
 *
 * libvirtd serves five calls per connection at a time and queues the rest, so each connection gets at most four slots.
 * Suspends and resumes share one connection, destroys have the second, and the preparation of starts uses the third.
 * A shutdown mostly waits for the guest, without an open call. A fence runs an operator-supplied command and uses no
 * hypervisor.
 */

import { availableParallelism } from "node:os";
import { Semaphore } from "@berth/runtime/process/semaphore";
import { idleCpuMeter } from "./idle-cpu.ts";

export type LaneName = "starts" | "resumes" | "suspends" | "destroys" | "shutdowns" | "definitions" | "fences";

/** Slots per lane. Starts that keep the CPUs busy gain nothing from more, and would slow the running guests. */
export const laneSlots: Readonly<Record<LaneName, number>> = {
  starts: availableParallelism() + 1,
  resumes: 1,
  suspends: 3,
  destroys: 4,
  shutdowns: 64,
  definitions: 1,
  fences: 16,
};

/** The embedded hypervisor writes its whole state per batch of concurrent changes, so queuing would add writes. */
export const embeddedLaneSlots: Readonly<Record<LaneName, number>> = {
  starts: 16,
  resumes: 16,
  suspends: 64,
  destroys: 64,
  shutdowns: 64,
  definitions: 64,
  fences: 16,
};

/**
 * As many starts are prepared ahead as the hypervisor launches in this time. They share their probes, writes and
 * messages, and a slow hypervisor still leaves each its whole deadline.
 */
const aheadMs = 2_000;
const aheadPerSlotMax = 11;
/** After a launch that took longer, no start is prepared ahead. */
const slowLaunchMs = 15_000;

/** Starts wait for something else, such as a hook or storage, if the CPUs are idle for this share of an interval. */
const idleShare = 0.4;
const idleIntervalMs = 100;

export class ActionLimiter {
  readonly #launches: Semaphore;
  readonly #launchSlots: { readonly busy: number; readonly idle: number };
  readonly #lanes: Readonly<Record<LaneName, Semaphore>>;
  readonly #meter: typeof idleCpuMeter;
  #idleWatch: NodeJS.Timeout | undefined;
  #isIdle = false;
  #launching = 0;
  #aheadPerSlot = 1;

  /** @param startsMax how many guests start at once if their starts leave the CPUs idle */
  constructor(slots: Readonly<Record<LaneName, number>>, startsMax = slots.starts, meter = idleCpuMeter) {
    const lane = (name: LaneName) => new Semaphore(slots[name]);
    this.#launches = lane("starts");
    this.#launchSlots = { busy: Math.min(slots.starts, startsMax), idle: startsMax };
    this.#meter = meter;
    this.#lanes = {
      starts: lane("starts"),
      resumes: lane("resumes"),
      suspends: lane("suspends"),
      destroys: lane("destroys"),
      shutdowns: lane("shutdowns"),
      definitions: lane("definitions"),
      fences: lane("fences"),
    };
    this.#resize();
  }

  run<Result>(name: LaneName, work: () => Promise<Result>): Promise<Result> {
    return this.#lanes[name].run(work);
  }

  /**
   * Runs the step of a start that creates the process. The slots of `starts` apply only to this step.
   * @param rank the order in which the starts were requested, which their preparation may have changed
   */
  async launch(rank: number, work: () => Promise<void>): Promise<void> {
    const { busy, idle } = this.#launchSlots;
    if (++this.#launching >= busy && busy < idle) this.#idleWatch ??= this.#watchCpus();
    try {
      await this.#launches.run(async () => {
        const beganMs = performance.now();
        await work().finally(() => {
          const tookMs = performance.now() - beganMs;
          this.#aheadPerSlot = Math.min(aheadPerSlotMax, Math.ceil(aheadMs / tookMs) + Number(tookMs < slowLaunchMs));
        });
      }, rank);
    } finally {
      if (--this.#launching === 0) {
        clearInterval(this.#idleWatch);
        this.#idleWatch = undefined;
        this.#isIdle = false;
      }
      this.#resize();
    }
  }

  #watchCpus(): NodeJS.Timeout {
    const idleSinceLast = this.#meter();
    const check = () => {
      if (idleSinceLast() < idleShare || this.#launching < this.#launchSlots.busy) return;
      clearInterval(this.#idleWatch);
      this.#isIdle = true;
      this.#resize();
    };
    return setInterval(check, idleIntervalMs).unref();
  }

  #resize(): void {
    const slots = this.#launchSlots[this.#isIdle ? "idle" : "busy"];
    this.#launches.resize(slots);
    this.#lanes.starts.resize(slots * this.#aheadPerSlot);
  }
}
