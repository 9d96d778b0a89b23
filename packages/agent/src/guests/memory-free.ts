import { totalmem } from "node:os";
import { readUtf8 } from "@berth/runtime/state/read-file";

/** Steps in which it is told: a host that breathes must not speak to the whole fleet. @default 256 MiB */
const memoryStepKib = 256 * 1024;

/** What the host keeps for itself: its kernel, its page cache, and what each QEMU needs beside its guest's memory. */
const ownShare = 1 / 16;
/** And 1 GiB at least, but of a small host no more than a quarter. */
const ownLeastKib = 1024 * 1024;

/**
 * What guests may be promised together, KiB. A guest that has just started uses little of its memory; when all of them use theirs, the kernel kills
 * one to save the others.
 * @param overcommit `memory_overcommit`: above 1 for hosts whose guests share or never use a part of it
 */
export function memoryForGuestsKib(overcommit: number, totalKib = totalmem() / 1024): number {
  const ownKib = Math.max(totalKib * ownShare, Math.min(ownLeastKib, totalKib / 4));
  return Math.floor((totalKib - ownKib) * overcommit);
}

/** What guests could still have of this machine's memory, KiB: the kernel's own estimate (proc_meminfo(5), MemAvailable). */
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

/** A change by less than this share of what is free is told once in so many ms: all hosts hear each, and it matters to none. */
const slightShare = 1 / 16;
const slightMs = 60_000;

/** Free memory as it is told. A value that sways about a step is told once. */
export class SteadyMemory {
  #toldKib = 0;
  #toldMs = 0;

  steadied(freeKib: number, nowMs: number): number {
    const slightKib = nowMs - this.#toldMs < slightMs ? freeKib * slightShare : 0;
    if (Math.abs(freeKib - this.#toldKib) <= Math.max(memoryStepKib, slightKib)) return this.#toldKib;
    this.#toldKib = freeKib;
    this.#toldMs = nowMs;
    return freeKib;
  }
}
