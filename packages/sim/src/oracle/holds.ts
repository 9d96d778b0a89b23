/** Checks, on the hosts' disks, that a hold which a host has seen end does not come back into force there. */
import type { DurableRecord } from "@berth/claims";
import type { Machine } from "../host/machine.ts";
import { entryOf } from "../time/map-entry.ts";
import type { ViolationCode } from "./violation.ts";

export class HoldOracle {
  readonly #report: (code: ViolationCode, text: string) => void;
  /** By disk and subject: the highest serial of an ended hold. A wiped disk counts as another one. */
  readonly #ended = new Map<string, Map<string, number>>();

  constructor(report: (code: ViolationCode, text: string) => void) {
    this.#report = report;
  }

  written(machine: Machine, record: DurableRecord): void {
    if (record.kind !== "holds") return;
    const ended = entryOf(this.#ended, `${machine.name} ${machine.wipedAtMs}`, () => new Map<string, number>());
    for (const { subject, serial, remainingMs } of record.value) {
      const endedSerial = ended.get(subject) ?? -1;
      if (remainingMs === 0) ended.set(subject, Math.max(endedSerial, serial));
      else if (serial <= endedSerial)
        this.#report("HOLD_RETURNED", `the hold of ${subject} had ended on ${machine.name}, and is in force again`);
    }
  }
}
