/** V8's memory saver mode saves a quarter of the memory. It is off while the agent is busy, to protect the lease. */
import { getHeapSpaceStatistics, setFlagsFromString } from "node:v8";

/** Event loop utilization that counts as busy; ten times that of an idle agent. */
const busyFrom = 0.2;
/** Number of consecutive idle samples after which memory saver mode is switched on again. */
const idleSamples = 15;

export class MemorySaver {
  readonly #setMode: (isOn: boolean) => void;
  readonly #release: () => void;
  #before = performance.eventLoopUtilization();
  #idleCount = idleSamples;
  #shares: number[] = [];

  constructor(setMode: (isOn: boolean) => void = setModeInV8, release: () => void = releaseGarbage) {
    this.#setMode = setMode;
    this.#release = release;
  }

  /** Records one utilization sample. Call this about once a second. */
  sample(busyShare: number = this.#busyShare()): void {
    const wasOn = this.#idleCount >= idleSamples;
    this.#idleCount = busyShare < busyFrom ? this.#idleCount + 1 : 0;
    if (this.#idleCount >= idleSamples !== wasOn) this.#setMode(!wasOn);
    // Judge idleness by the mean, because periodic work on many guests causes an occasional busy second.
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

/** How far the heap may grow after a collection before V8 makes the next one. The launcher sets the first value. */
let growthPercent = 30;
/** The same after a forced collection. It leaves room for one change of a large policy, whose garbage is released anyway. */
const growthAfterReleasePercent = 100;

function setModeInV8(isOn: boolean): void {
  if (!process.execArgv.includes("--memory-saver-mode")) return;
  growthPercent = isOn ? 30 : 40;
  setFlagsFromString(`--${isOn ? "" : "no-"}memory-saver-mode --heap-growing-percent=${growthPercent}`);
}

/** Size of the old generation after the last forced collection; initially that of an agent without guests. */
let collectedBytes = 32 * 2 ** 20;
/** Minimum growth that justifies a forced collection, which pauses the main thread for 150 ms with 1,000 guests. */
const garbageBytes = 8 * 2 ** 20;

/** An idle agent allocates so little that V8 would keep garbage for minutes: 80 MiB after starting 1,000 guests. */
function releaseGarbage(): void {
  if (oldGenerationBytes() < collectedBytes + garbageBytes) return;
  if (globalThis.gc === undefined) return;
  setFlagsFromString(`--heap-growing-percent=${growthAfterReleasePercent}`);
  globalThis.gc({ type: "major", execution: "sync", flavor: "last-resort" });
  setFlagsFromString(`--heap-growing-percent=${growthPercent}`);
  collectedBytes = oldGenerationBytes();
}

function oldGenerationBytes(): number {
  const spaces = getHeapSpaceStatistics().filter(({ space_name }) => !space_name.startsWith("new_"));
  return spaces.reduce((sum, { physical_space_size }) => sum + physical_space_size, 0);
}

/** The launcher's young generation size, already applied by the main thread, would override a worker's own limit. */
export function applyWorkerLimits(): void {
  setFlagsFromString("--min-semi-space-size=0 --max-semi-space-size=0");
}
