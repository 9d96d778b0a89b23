/**
 * The launcher starts the agent in V8's memory saver mode, which saves a quarter of the memory by collecting garbage more often. The
 * mode is switched off while the agent is busy, because its lease matters more.
 */
import { getHeapSpaceStatistics, setFlagsFromString } from "node:v8";

/** The event loop utilisation that counts as busy; ten times an idle agent's. */
const busyFrom = 0.2;
/** Consecutive idle samples after which the mode is switched on again. */
const idleSamples = 15;

export class MemorySaver {
  readonly #turn: (isOn: boolean) => void;
  readonly #release: () => void;
  #before = performance.eventLoopUtilization();
  #calm = idleSamples;
  #shares: number[] = [];

  constructor(turn: (isOn: boolean) => void = turnInV8, release: () => void = releaseGarbage) {
    this.#turn = turn;
    this.#release = release;
  }

  /** To be called about once a second. */
  sample(busyShare: number = this.#busyShare()): void {
    const wasOn = this.#calm >= idleSamples;
    this.#calm = busyShare < busyFrom ? this.#calm + 1 : 0;
    if (this.#calm >= idleSamples !== wasOn) this.#turn(!wasOn);
    // By the mean, because periodic work on many guests takes a busy second now and then.
    this.#shares = [...this.#shares.slice(1 - idleSamples), busyShare];
    const isIdle = this.#shares.reduce((sum, share) => sum + share) < (idleSamples * busyFrom) / 2;
    if (this.#shares.length < idleSamples || !isIdle || busyShare >= busyFrom) return;
    this.#shares = [];
    this.#release();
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

/** The old generation after the last forced collection; at first, that of an agent without guests. */
let collectedBytes = 32 * 2 ** 20;
/** Growth that is worth a pause of the main thread: 150 ms with 1,000 guests. */
const garbageBytes = 8 * 2 ** 20;

/** An idle agent allocates so little that V8 would keep the garbage of a busy period for minutes: 80 MiB after starting 1,000 guests. */
function releaseGarbage(): void {
  if (oldGenerationBytes() < collectedBytes + garbageBytes) return;
  globalThis.gc?.({ type: "major", execution: "sync", flavor: "last-resort" });
  collectedBytes = oldGenerationBytes();
}

function oldGenerationBytes(): number {
  const spaces = getHeapSpaceStatistics().filter(({ space_name }) => !space_name.startsWith("new_"));
  return spaces.reduce((sum, { physical_space_size }) => sum + physical_space_size, 0);
}

/** The launcher's size for the young generation has been applied to the main thread, and would override a worker's own limit. */
export function applyWorkerLimits(): void {
  setFlagsFromString("--min-semi-space-size=0 --max-semi-space-size=0");
}
