import type { GuestProcess } from "../host/guest-process.ts";
import { entryOf } from "../time/map-entry.ts";
import type { ViolationCode } from "./violation.ts";

/**
 * Checks the order of writes to each disk, as the guest's next start would see them.
 *
 * A run is one process of a guest from start to end, including pauses, and continues in a process restored from its
 * memory. No write of a run may reach the disk after the first write of a later run, because that would mix old blocks
 * with newer ones. Runs with an `Exemption` are ignored.
 */
interface Run {
  readonly number: number;
  readonly disk: Log;
  exempt: boolean;
}

interface Log {
  runs: number;
  /** Number of the newest run that has written. `where` is its host. */
  newest: number;
  where: string;
  readonly writers: Set<GuestProcess>;
}

export class WriteOracle {
  readonly #disks = new Map<string, Log>();
  readonly #runs = new WeakMap<GuestProcess, Run>();
  readonly #report: (code: ViolationCode, text: string) => void;

  constructor(report: (code: ViolationCode, text: string) => void) {
    this.#report = report;
  }

  /** Records that a copy begins to execute. `exempt` means that the protocol did not cause it. */
  began(process: GuestProcess, disk: string, exempt: boolean): void {
    const { copiedAfter, restoredFrom, executions, guest } = process;
    if (!exempt && executions === 1 && copiedAfter !== undefined && copiedAfter !== restoredFrom?.executions)
      this.#report("STALE_MEMORY", `${guest} resumes from memory that is older than its disk`);
    const before = process.restoredFrom === undefined ? undefined : this.#runs.get(process.restoredFrom);
    const run = this.#runs.get(process) ?? before;
    if (run !== undefined) {
      run.exempt = exempt;
      this.#runs.set(process, run);
    } else if (!exempt) this.#runs.set(process, this.#newRun(disk));
    if (!exempt) this.#writes(process, disk);
  }

  halted(process: GuestProcess): void {
    this.#runs.get(process)?.disk.writers.delete(process);
  }

  boots(disk: string): number {
    return this.#log(disk).runs;
  }

  landed(process: GuestProcess, where: string): void {
    const run = this.#runs.get(process);
    if (run === undefined || run.exempt) return;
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

  /** Covers differently named guests on one disk. `ExecutionOracle` checks copies with the same name. */
  #writes(process: GuestProcess, name: string): void {
    const { writers } = this.#log(name);
    for (const { guest } of writers)
      if (guest !== process.guest)
        this.#report("TWO_WRITERS", `${guest} and ${process.guest} both write to the same disk`);
    writers.add(process);
  }

  #newRun(name: string): Run {
    const disk = this.#log(name);
    disk.runs += 1;
    return { number: disk.runs, disk, exempt: false };
  }

  #log(name: string): Log {
    return entryOf(this.#disks, name, () => ({ runs: 0, newest: 0, where: "", writers: new Set() }));
  }
}
