import { readOrUndefined } from "@berth/runtime/state/read-text";

/** Returns a function that gives the share of the machine's CPU time that was idle since its last call. */
export function idleCpuMeter(): () => number {
  let last = readTicks();
  return () => {
    const before = last;
    last = readTicks();
    return (last.idle - before.idle) / Math.max(1, last.total - before.total);
  };
}

/** The fourth and fifth figures are idle time and time spent waiting for I/O (proc_stat(5)). */
function readTicks(): { readonly idle: number; readonly total: number } {
  const ticks = (readOrUndefined("/proc/stat") ?? "").split(/\s+/, 9).slice(1).map(Number);
  return { idle: (ticks[3] ?? 0) + (ticks[4] ?? 0), total: ticks.reduce((sum, each) => sum + each, 0) };
}
