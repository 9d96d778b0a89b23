/**
 * The launcher starts an agent in V8's mode that saves memory, a quarter of it, by collecting garbage more often. While the agent is short of
 * time its lease matters more, and the mode is off. V8 is made to have it switched while it runs.
 */
import { setFlagsFromString } from "node:v8";

/** From this share of its time at work an event loop counts as busy. An idle agent has a tenth of that. */
const busyFrom = 0.2;
/** Calm looks in a row after which memory is saved again. */
const calmLooks = 15;

/** One for each process. */
export class MemorySaver {
  readonly #turn: (isOn: boolean) => void;
  #before = performance.eventLoopUtilization();
  #calm = calmLooks;

  constructor(turn: (isOn: boolean) => void = turnInV8) {
    this.#turn = turn;
  }

  /** To be called about once a second. */
  look(busyShare: number = this.#busyShare()): void {
    const wasOn = this.#calm >= calmLooks;
    this.#calm = busyShare < busyFrom ? this.#calm + 1 : 0;
    if (this.#calm >= calmLooks !== wasOn) this.#turn(!wasOn);
  }

  #busyShare(): number {
    const { utilization } = performance.eventLoopUtilization(this.#before);
    this.#before = performance.eventLoopUtilization();
    return utilization;
  }
}

function turnInV8(isOn: boolean): void {
  if (process.execArgv.includes("--memory-saver-mode")) setFlagsFromString(`--${isOn ? "" : "no-"}memory-saver-mode`);
}
