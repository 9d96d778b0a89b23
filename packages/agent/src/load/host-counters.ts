import { totalmem } from "node:os";
import { readOrUndefined } from "@berth/runtime/state/read-text";

export interface HostCounters {
  readonly cpus: number;
  /** The sums over all CPUs since the boot. Time that another virtual machine has taken counts as busy. */
  readonly busySeconds: number;
  readonly idleSeconds: number;
  readonly memoryBytes: number;
  /** What is not available to new programs. The page cache does not count. */
  readonly memoryUsedBytes: number;
}

const ticksPerSecond = 100;

/** The fourth and fifth figures of a CPU are idle time and time spent waiting for I/O (proc_stat(5)). */
export function readHostCounters(): HostCounters {
  const text = readOrUndefined("/proc/stat") ?? "";
  const ticks = text.split(/\s+/, 9).slice(1).map(Number);
  const idle = (ticks[3] ?? 0) + (ticks[4] ?? 0);
  const availableKib = Number(/^MemAvailable:\s+(\d+)/m.exec(readOrUndefined("/proc/meminfo") ?? "")?.[1]);
  const memoryBytes = totalmem();
  return {
    cpus: text.match(/^cpu\d/gm)?.length ?? 1,
    busySeconds: (ticks.reduce((sum, each) => sum + each, 0) - idle) / ticksPerSecond,
    idleSeconds: idle / ticksPerSecond,
    memoryBytes,
    memoryUsedBytes: Math.max(0, memoryBytes - 1024 * availableKib),
  };
}
