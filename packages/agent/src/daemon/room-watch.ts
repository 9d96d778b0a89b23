import type { Note } from "@berth/claims";
import {
  type DiskSpace,
  readDiskSpace,
  type SpaceVerdict,
  spaceProblem,
  verdictOf,
} from "@berth/runtime/state/disk-space";
import { fillReserve, reserveBytes } from "@berth/runtime/state/space-reserve";

/** Between two looks, ms. @default 5 s: a log that fills a disk takes minutes for it */
const lookMs = 5_000;
/** The reserve is filled from so much free room on. It must not be what fills the disk. */
const plentyBytes = 4 * reserveBytes;

/** What is said when the disk changes from one verdict to another. */
const codes: Readonly<Record<SpaceVerdict, Pick<Note, "level" | "code">>> = {
  enough: { level: "info", code: "STATE_DISK_ROOM" },
  low: { level: "warning", code: "STATE_DISK_LOW" },
  full: { level: "alarm", code: "STATE_DISK_FULL" },
};

/** What it needs. */
export interface RoomWatchParts {
  readonly folder: string;
  readonly note: (note: Note) => void;
  readonly nowMs: () => number;
  /** @default the file system's */
  readonly read?: (folder: string) => Promise<DiskSpace>;
  /** @default that of `room-reserve.ts` */
  readonly fill?: (folder: string) => Promise<void>;
}

/** Watches the disk under Berth's own state: keeps the reserve full while there is room, and tells when there is not. */
export class RoomWatch {
  readonly #parts: RoomWatchParts;
  #room: DiskSpace | undefined;
  #verdict: SpaceVerdict = "enough";
  #lookedMs = Number.NEGATIVE_INFINITY;

  constructor(parts: RoomWatchParts) {
    this.#parts = parts;
  }

  /** The last look. */
  get room(): (DiskSpace & { readonly problem?: string }) | undefined {
    const room = this.#room;
    if (room === undefined) return undefined;
    const problem = spaceProblem(this.#parts.folder, room);
    return problem === undefined ? room : { ...room, problem };
  }

  /** To be called often; looks when it is time. A disk that cannot be asked says nothing. */
  async tick(): Promise<void> {
    const { folder, nowMs, read = readDiskSpace, fill = fillReserve } = this.#parts;
    if (nowMs() - this.#lookedMs < lookMs) return;
    this.#lookedMs = nowMs();
    try {
      const room = await read(folder);
      this.#take(room);
      if (room.freeBytes >= plentyBytes) await fill(folder);
    } catch {
      // What cannot be written shows where it is needed.
    }
  }

  #take(room: DiskSpace): void {
    this.#room = room;
    const verdict = verdictOf(room);
    if (verdict === this.#verdict) return;
    this.#verdict = verdict;
    const text = spaceProblem(this.#parts.folder, room) ?? "there is room again on the disk with Berth's state";
    this.#parts.note({ ...codes[verdict], text });
  }
}
