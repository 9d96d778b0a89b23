/** An adjustable wall clock for processes started with its environment. The machine's clock is not changed. */
import { mkdtempSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { machine, tmpdir } from "node:os";
import { join } from "node:path";

export const faketimeLibrary = `/usr/lib/${machine()}-linux-gnu/faketime/libfaketimeMT.so.1`;

export class FakeWallClock {
  readonly #directory = mkdtempSync(join(tmpdir(), "berth-faketime-"));
  readonly #file = join(this.#directory, "offset");

  constructor() {
    this.setOffset(0);
  }

  get environment(): Readonly<Record<string, string>> {
    return {
      LD_PRELOAD: faketimeLibrary,
      FAKETIME_TIMESTAMP_FILE: this.#file,
      FAKETIME_NO_CACHE: "1",
      // As with a real clock step, the monotonic and boot-time clocks and file timestamps are unaffected.
      FAKETIME_DONT_FAKE_MONOTONIC: "1",
      NO_FAKE_STAT: "1",
      // A killed process would leak its shared memory segment in /dev/shm.
      FAKETIME_DISABLE_SHM: "1",
    };
  }

  /** Takes effect the next time a process reads the clock. */
  setOffset(seconds: number): void {
    writeFileSync(`${this.#file}.new`, `${seconds < 0 ? "" : "+"}${seconds}\n`);
    renameSync(`${this.#file}.new`, this.#file);
  }

  [Symbol.dispose](): void {
    rmSync(this.#directory, { recursive: true });
  }
}
