/** What follows from a migration's figures over time: speed, time left, and when to change course. */
import type { MigrationProgress } from "@berth/drivers/migration-driver";
import type { MoveItem } from "../calls.ts";

/** A link that carries nothing for this long is cut, whatever TCP thinks. */
export const stalledMs = 60_000;
/** Auto-converge has reached its 99 % after some twenty rounds. */
const roundsMax = 30;
/** Speed is the mean of so long. */
const windowMs = 5_000;

/** One migration's readings. */
export class Pace {
  #readings: { readonly atMs: number; readonly sent: number }[] = [];
  #movedMs = 0;
  #memorySinceMs: number | undefined;

  /** `hopeless`: why the move should be given up. */
  read(
    { memory, disks, throttlePercent }: MigrationProgress,
    atMs: number,
  ): { item: Partial<MoveItem>; memorySeconds: number; hopeless: string | undefined } {
    const sent = memory.sent + disks.sent;
    if (sent !== this.#readings.at(-1)?.sent) this.#movedMs = atMs;
    if (memory.total > 0) this.#memorySinceMs ??= atMs;
    this.#readings = [...this.#readings.filter((reading) => atMs - reading.atMs <= windowMs), { atMs, sent }];
    const first = this.#readings[0] ?? { atMs, sent };
    const item: Partial<MoveItem> = {
      ...(disks.total > 0 && { phase: "disks", disk_bytes: disks.total, disk_left_bytes: disks.left }),
      ...(memory.total > 0 && { phase: "memory", memory_bytes: memory.total, memory_left_bytes: memory.left }),
      bytes_per_second: Math.max(0, Math.round((1000 * (sent - first.sent)) / Math.max(1, atMs - first.atMs))),
      throttle_percent: throttlePercent,
    };
    return {
      item,
      memorySeconds: (atMs - (this.#memorySinceMs ?? atMs)) / 1000,
      hopeless: this.#hopeless(memory, atMs),
    };
  }

  #hopeless({ sent, total }: MigrationProgress["memory"], atMs: number): string | undefined {
    if (atMs - this.#movedMs >= stalledMs) return `no data was transferred for ${stalledMs / 1000} s`;
    if (sent <= roundsMax * total) return undefined;
    return "it changes its memory faster than the network can copy it: raise --max-pause, or use --post-copy-after";
  }
}
