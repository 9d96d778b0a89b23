import type { GuestProcess } from "../host/guest-process.ts";
import { entryOf } from "../time/map-entry.ts";
import type { ViolationCode } from "./violation.ts";

/**
 * Reads each disk as the guest's next start will: as a log of which run wrote when.
 *
 * A run is one process of a guest, from its first step to its end, pauses included, and goes on in the process that is started from its
 * saved memory. No write of a run may be on the disk after the first one of a later run: it would put old blocks among newer ones. Runs
 * that are not the protocol's doing (`Excuse`) are no part of it.
 */
interface Run {
  readonly number: number;
  readonly disk: Log;
  excused: boolean;
}

interface Log {
  runs: number;
  /** The newest run that has written, and where it did. */
  newest: number;
  where: string;
  readonly writers: Set<GuestProcess>;
}

/** Knows the runs of every disk. */
export class WriteOracle {
  readonly #disks = new Map<string, Log>();
  readonly #runs = new WeakMap<GuestProcess, Run>();
  readonly #report: (code: ViolationCode, text: string) => void;

  constructor(report: (code: ViolationCode, text: string) => void) {
    this.#report = report;
  }

  /** A copy executes, by the protocol's doing or not. */
  began(process: GuestProcess, disk: string, excused: boolean): void {
    const { copiedAfter, restoredFrom, executions, guest } = process;
    if (!excused && executions === 1 && copiedAfter !== undefined && copiedAfter !== restoredFrom?.executions)
      this.#report("STALE_MEMORY", `${guest} goes on from memory that is older than its disk`);
    const before = process.restoredFrom === undefined ? undefined : this.#runs.get(process.restoredFrom);
    const run = this.#runs.get(process) ?? before;
    if (run !== undefined) {
      run.excused = excused;
      this.#runs.set(process, run);
    } else if (!excused) this.#runs.set(process, this.#newRun(disk));
    if (!excused) this.#writes(process, disk);
  }

  halted(process: GuestProcess): void {
    this.#runs.get(process)?.disk.writers.delete(process);
  }

  /** How often a guest was booted from this disk. */
  boots(disk: string): number {
    return this.#log(disk).runs;
  }

  /** A write is on the disk. */
  landed(process: GuestProcess, where: string): void {
    const run = this.#runs.get(process);
    if (run === undefined || run.excused) return;
    const { disk, number } = run;
    if (number < disk.newest) {
      this.#report(
        "LATE_WRITE",
        `run ${number} of ${process.guest}, on ${where}, writes after run ${disk.newest} on ${disk.where} has written`,
      );
      return;
    }
    disk.newest = number;
    disk.where = where;
  }

  /** Two copies under one name are the business of the other oracle. */
  #writes(process: GuestProcess, name: string): void {
    const { writers } = this.#log(name);
    for (const { guest } of writers)
      if (guest !== process.guest) this.#report("TWO_WRITERS", `${guest} and ${process.guest} both write on one disk`);
    writers.add(process);
  }

  #newRun(name: string): Run {
    const disk = this.#log(name);
    disk.runs += 1;
    return { number: disk.runs, disk, excused: false };
  }

  #log(name: string): Log {
    return entryOf(this.#disks, name, () => ({ runs: 0, newest: 0, where: "", writers: new Set() }));
  }
}
