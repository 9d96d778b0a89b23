/** Runs a job's test files in its order, up to the first failure. Node loads them, so that the load hook applies. */
import { relative } from "node:path";
import { BaseSequencer, startVitest, type TestSpecification } from "vitest/node";
import { readJob } from "./job.ts";

const { trials } = readJob();

class InOrder extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rank = ({ moduleId }: TestSpecification) => trials.indexOf(relative(process.cwd(), moduleId));
    return files.toSorted((a, b) => rank(a) - rank(b));
  }
}

await startVitest("test", [], {
  config: false,
  watch: false,
  cache: false,
  include: [...trials],
  setupFiles: ["test/repo/mutation/unit-setup.ts"],
  experimental: { viteModuleRunner: false, nodeLoader: false },
  // One process, so that its CPU limit covers the tests.
  pool: "threads",
  maxWorkers: 1,
  isolate: false,
  bail: 1,
  testTimeout: 120_000,
  reporters: ["dot"],
  sequence: { sequencer: InOrder },
});
