import { DefaultReporter, type TestModule, type TestSpecification } from "vitest/node";

const progressMs = 15_000;

/** Prints failures as Vitest does, but an occasional line of progress in place of the files that pass. */
export class ProgressReporter extends DefaultReporter {
  readonly #startedMs = performance.now();
  #printedMs = this.#startedMs;
  #files = 0;
  #ended = 0;

  override onTestRunStart(files: readonly TestSpecification[]): void {
    [this.#files, this.#ended] = [files.length, 0];
    super.onTestRunStart(files);
  }

  protected override printTestModule(module: TestModule): void {
    this.#ended += 1;
    if (module.state() === "failed") super.printTestModule(module);
    // At a terminal, Vitest shows its own progress.
    if (this.isTTY || performance.now() < this.#printedMs + progressMs) return;
    this.#printedMs = performance.now();
    const seconds = Math.round((this.#printedMs - this.#startedMs) / 1_000);
    this.log(`${this.#ended} of ${this.#files} files done after ${seconds} s (${module.project.name})`);
  }
}
