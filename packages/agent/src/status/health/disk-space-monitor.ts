import type { LogEvent } from "@berth/claims";
import {
  type DiskSpace,
  readDiskSpace,
  type SpaceVerdict,
  spaceProblem,
  verdictOf,
} from "@berth/runtime/state/disk-space";
import { fillReserve, reserveBytes } from "@berth/runtime/state/space-reserve";
import type { HostContext } from "../../core/host-context.ts";
import type { Service } from "../../core/service.ts";

/** Free space required to refill the reserve, so that the reserve itself never fills the disk. */
const refillAboveBytes = 4 * reserveBytes;

const codes: Readonly<Record<SpaceVerdict, Pick<LogEvent, "level" | "code">>> = {
  enough: { level: "info", code: "STATE_DISK_ROOM" },
  low: { level: "warning", code: "STATE_DISK_LOW" },
  full: { level: "alarm", code: "STATE_DISK_FULL" },
};

/** Reports low space under the state directory, and keeps the space reserve filled while there is enough. */
export class DiskSpaceMonitor implements Service {
  readonly tickMs = 5_000;
  /** Undefined before the first check. */
  space: (DiskSpace & { readonly problem?: string }) | undefined;
  readonly #directory: string;
  readonly #eventLog: HostContext["eventLog"];
  readonly #disk;
  #verdict: SpaceVerdict = "enough";

  constructor(directory: string, eventLog: HostContext["eventLog"], disk = { readDiskSpace, fillReserve }) {
    this.#directory = directory;
    this.#eventLog = eventLog;
    this.#disk = disk;
  }

  start(): void {
    void this.tick();
  }

  async tick(): Promise<void> {
    try {
      const space = await this.#disk.readDiskSpace(this.#directory);
      this.#update(space);
      if (space.freeBytes >= refillAboveBytes) await this.#disk.fillReserve(this.#directory);
    } catch {
      // A failing disk is reported by the next write that depends on it.
    }
  }

  #update(space: DiskSpace): void {
    const problem = spaceProblem(this.#directory, space);
    this.space = problem === undefined ? space : { ...space, problem };
    const verdict = verdictOf(space);
    if (verdict === this.#verdict) return;
    this.#verdict = verdict;
    this.#eventLog.write({ ...codes[verdict], text: problem ?? "the disk with Berth's state has enough space again" });
  }
}
