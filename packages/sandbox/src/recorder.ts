/** Split brain is measured in the hypervisors' execution logs, which share one clock, not in the agents' reports. */
import {
  type ExecutionEntry,
  type ExecutionInterval,
  executionIntervals,
  executionOverlaps,
  monotonicMs,
  readExecutions,
} from "@berth/drivers/embedded/index";
import type { OverlapStatus } from "./simulation-status.ts";

export interface Recorded extends ExecutionEntry {
  readonly host: string;
}

interface Track {
  readonly host: string;
  readonly stateFile: string;
  readonly entries: ExecutionEntry[];
  nextByte: number;
}

export class Recorder {
  readonly #tracks: readonly Track[];

  constructor(hosts: readonly { readonly name: string; readonly places: { readonly stateFile: string } }[]) {
    this.#tracks = hosts.map(({ name, places }) => ({
      host: name,
      stateFile: places.stateFile,
      entries: [],
      nextByte: 0,
    }));
  }

  take(): readonly Recorded[] {
    const fresh = this.#tracks.flatMap((track) => {
      const { entries, nextByte } = readExecutions(track.stateFile, track.nextByte);
      track.nextByte = nextByte;
      track.entries.push(...entries);
      return entries.map((entry) => ({ host: track.host, ...entry }));
    });
    return fresh.toSorted((left, right) => left.ms - right.ms);
  }

  /** Returns every interval in which a guest executed, from the entries that {@link take} has read. */
  intervals(): readonly ExecutionInterval[] {
    return this.#tracks.flatMap(({ host, entries }) => executionIntervals(host, entries));
  }

  overlap(): OverlapStatus {
    const intervals = this.intervals();
    const overlaps = executionOverlaps(intervals, monotonicMs());
    const worst = overlaps.toSorted((left, right) => right.durationMs - left.durationMs)[0];
    return {
      totalMs: overlaps.reduce((sum, { durationMs }) => sum + durationMs, 0),
      intervals: intervals.length,
      ...(worst && { worst: { guest: worst.guest, hosts: worst.hosts, durationMs: worst.durationMs } }),
    };
  }
}
