/**
 * The launcher starts the agent in V8's memory saver mode, which saves a quarter of the memory by collecting garbage more often. The
 * mode is switched off while the agent is busy, because its lease matters more.
 */
import { setFlagsFromString } from "node:v8";

/** The event loop utilisation that counts as busy; ten times an idle agent's. */
const busyFrom = 0.2;
/** Consecutive idle samples after which the mode is switched on again. */
const idleSamples = 15;

export class MemorySaver {
  readonly #turn: (isOn: boolean) => void;
  #before = performance.eventLoopUtilization();
  #calm = idleSamples;

  constructor(turn: (isOn: boolean) => void = turnInV8) {
    this.#turn = turn;
  }

  /** To be called about once a second. */
  sample(busyShare: number = this.#busyShare()): void {
    const wasOn = this.#calm >= idleSamples;
    this.#calm = busyShare < busyFrom ? this.#calm + 1 : 0;
    if (this.#calm >= idleSamples !== wasOn) this.#turn(!wasOn);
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
