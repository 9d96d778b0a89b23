import type { Reporter, TestModule } from "vitest/node";
import { git } from "./checkout.ts";
import { type Measurement, updateDurations } from "./durations.ts";

/** Writes the files that passed to a table. It does so last, because a changed checkout changes the version of builds. */
export class DurationsReporter implements Reporter {
  readonly #table: string;
  readonly #commit = git("rev-parse", "--short=10", "HEAD");

  constructor(table: string) {
    this.#table = table;
  }

  onTestRunEnd(modules: readonly TestModule[], errors: readonly unknown[]): void {
    const measured = new Map<string, Measurement>();
    for (const module of modules) {
      const { cpuSeconds } = module.meta();
      if (cpuSeconds === undefined || !hasPassed(module, errors)) continue;
      // Imports are left out, because their time depends on what earlier files have cached.
      const seconds = Math.ceil(module.diagnostic().duration / 1_000);
      measured.set(module.relativeModuleId, { seconds, cpuSeconds, commit: this.#commit });
    }
    updateDurations(measured, this.#table);
  }
}

/** A test may skip itself with a reason, such as missing hardware. A filter or a missing package gives none. */
function hasPassed(module: TestModule, errors: readonly unknown[]): boolean {
  const results = [...module.children.allTests()].map((test) => test.result());
  return (
    module.state() === "passed" &&
    results.every((result) => result.state === "passed" || (result.state === "skipped" && result.note !== undefined)) &&
    !errors.some((error) => (error as { VITEST_TEST_PATH?: string }).VITEST_TEST_PATH === module.moduleId)
  );
}
