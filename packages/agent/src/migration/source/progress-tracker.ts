import type { MigrationProgress } from "@berth/drivers/migration-driver";
import type { MoveItem } from "../calls.ts";

/** A link that transfers nothing for this long is closed, even if TCP still considers it open. */
export const stalledMs = 60_000;
/** In multiples of the guest's memory. Auto-converge reaches its 99% throttle after about twenty rounds. */
const roundsMax = 30;
const windowMs = 5_000;

export class ProgressTracker {
  #readings: { readonly atMs: number; readonly sent: number }[] = [];
  #movedMs = 0;
  #memorySinceMs: number | undefined;

  /** `hopeless` in the result is the reason, if any, to abandon the migration. */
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
      hopeless: this.#abortReason(memory, atMs),
    };
  }

  #abortReason({ sent, total }: MigrationProgress["memory"], atMs: number): string | undefined {
    if (atMs - this.#movedMs >= stalledMs) return `no data was transferred for ${stalledMs / 1000} s`;
    if (sent <= roundsMax * total) return undefined;
    return "it changes its memory faster than the network can copy it: raise --max-pause, or use --post-copy-after";
  }
}
