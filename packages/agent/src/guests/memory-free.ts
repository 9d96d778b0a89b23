import { totalmem } from "node:os";
import { readUtf8 } from "@berth/runtime/state/read-file";

/** Free memory is reported in steps of this size, so that small changes cause no gossip. @default 256 MiB */
const memoryStepKib = 256 * 1024;

/** Fraction of memory reserved for the host: kernel, page cache and the overhead of each QEMU process. */
const hostReserveShare = 1 / 16;
/** Minimum reserve for the host. On a small host it is capped at a quarter of the memory. */
const hostReserveMinKib = 1024 * 1024;

/**
 * Returns the total memory that may be promised to guests, in KiB. Free memory is no guide: a new guest uses little of
 * its memory, and the kernel kills a guest when all use theirs.
 * @param overcommit `memory_overcommit`; above 1 for hosts whose guests share memory or leave some unused
 */
export function memoryForGuestsKib(overcommit: number, totalKib = totalmem() / 1024): number {
  const reserveKib = Math.max(totalKib * hostReserveShare, Math.min(hostReserveMinKib, totalKib / 4));
  return Math.floor((totalKib - reserveKib) * overcommit);
}

/** MemAvailable of proc_meminfo(5), rounded down to a step. */
export function memoryFreeKib(): number {
  let text: string;
  try {
    text = readUtf8("/proc/meminfo", "state");
  } catch {
    return Math.floor(totalmem() / 1024);
  }
  const kib = Number(/^MemAvailable:\s+(\d+) kB$/m.exec(text)?.[1] ?? totalmem() / 1024);
  return Math.floor(kib / memoryStepKib) * memoryStepKib;
}

/** Smaller changes in free memory are reported once per `smallChangeMs`, because each report reaches all hosts. */
const smallChangeShare = 1 / 16;
const smallChangeMs = 60_000;

/** Applies hysteresis to reported free memory, so that a value oscillating around a step is reported once. */
export class SteadyMemory {
  #reportedKib = 0;
  #reportedMs = 0;

  steadied(freeKib: number, nowMs: number): number {
    const smallChangeKib = nowMs - this.#reportedMs < smallChangeMs ? freeKib * smallChangeShare : 0;
    if (Math.abs(freeKib - this.#reportedKib) <= Math.max(memoryStepKib, smallChangeKib)) return this.#reportedKib;
    this.#reportedKib = freeKib;
    this.#reportedMs = nowMs;
    return freeKib;
  }
}
