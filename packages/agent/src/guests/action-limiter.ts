/**
 * Lanes limit the number of concurrent hypervisor actions by kind.
 *
 * libvirtd serves five calls per connection at a time and queues the rest, so each connection gets at most four slots.
 * Suspends and resumes share one connection, destroys have the second, and starts and their preparation use the third.
 * A shutdown mostly waits for the guest, without an open call. A fence runs an operator-supplied command and uses no
 * hypervisor.
 */
import { availableParallelism } from "node:os";
import { Semaphore } from "@berth/runtime/process/semaphore";

export type LaneName = "starts" | "resumes" | "suspends" | "destroys" | "shutdowns" | "definitions" | "fences";

/** Slots per lane. Starts get two per CPU, based on measurement, capped to leave slots for other calls. */
export const laneSlots: Readonly<Record<LaneName, number>> = {
  starts: Math.min(3, 2 * availableParallelism()),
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

export class ActionLimiter {
  readonly #launches: Semaphore;
  readonly #launchSlots: number;
  readonly #lanes: Readonly<Record<LaneName, Semaphore>>;

  constructor(slots: Readonly<Record<LaneName, number>>) {
    const lane = (name: LaneName) => new Semaphore(slots[name]);
    this.#launches = lane("starts");
    this.#launchSlots = slots.starts;
    this.#lanes = {
      starts: lane("starts"),
      resumes: lane("resumes"),
      suspends: lane("suspends"),
      destroys: lane("destroys"),
      shutdowns: lane("shutdowns"),
      definitions: lane("definitions"),
      fences: lane("fences"),
    };
  }

  run<Result>(name: LaneName, work: () => Promise<Result>): Promise<Result> {
    return this.#lanes[name].run(work);
  }

  /** Runs the step of a start that creates the process. The slots of `starts` apply only to this step. */
  launch(work: () => Promise<void>): Promise<void> {
    return this.#launches.run(async () => {
      const beganMs = performance.now();
      await work().finally(() => {
        const perSlot = Math.min(aheadPerSlotMax, Math.ceil(aheadMs / (performance.now() - beganMs)));
        this.#lanes.starts.resize(this.#launchSlots * perSlot);
      });
    });
  }
}
