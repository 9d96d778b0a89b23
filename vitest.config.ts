import { availableParallelism } from "node:os";
import { defineConfig, type TestProjectInlineConfiguration } from "vitest/config";
import { LongestFirst } from "./test/repo/setup/longest-first.ts";
import { taggedPrerequisites, unmet } from "./test/repo/setup/prerequisites.ts";
import { ProgressReporter } from "./test/repo/setup/progress-reporter.ts";
import { excludedFrom, slowFiles, suites } from "./test/repo/setup/suites.ts";
import { SummaryReporter } from "./test/repo/setup/summary-reporter.ts";

const unmetBySuite = new Map(Object.entries(suites).map(([name, { needs }]) => [name, unmet(needs)]));
const unmetByTag = new Map(taggedPrerequisites.map((name) => [name, unmet([name])]));
/** `run.ts` names the tiers that run without their slow files. */
const quickTiers = process.env.TEST_QUICK_TIERS?.split(" ").filter(Boolean) ?? [];

/** Unit tests leave no state in modules, and reloading modules for each file would take a third of their time. */
const unit = { isolate: false, maxWorkers: "100%", testTimeout: 30_000 };
/** Files are isolated from each other, but workers are limited because fleets that share a CPU lose leases. */
const withDaemons = { maxWorkers: Math.min(2, availableParallelism()), testTimeout: 120_000, hookTimeout: 120_000 };

/** Groups run in sequence. The system tier shares workers with the extended suites, many of which have one file. */
function groupOrder(name: string, serial = false): number {
  if (name === "unit") return 0;
  if (name === "integration") return 1;
  return serial ? 3 : 2;
}

const projects = Object.entries(suites).map(
  ([name, { files, serial }]): TestProjectInlineConfiguration => ({
    test: {
      name,
      include: [...files],
      setupFiles: ["test/repo/setup/strict-matchers.ts"],
      exclude: ["**/node_modules/**", ...excludedFrom(name), ...(quickTiers.includes(name) ? slowFiles : [])],
      sequence: { groupOrder: groupOrder(name, serial) },
      tags: [...unmetByTag].map(([tag, problem]) => ({ name: tag, ...(problem !== undefined && { skip: true }) })),
      expect: { poll: { timeout: 20_000 } },
      ...(name === "unit" ? unit : withDaemons),
      ...(serial && { maxWorkers: 1 }),
      ...(unmetBySuite.get(name) !== undefined && { runner: "test/repo/setup/skipping-runner.ts" }),
    },
  }),
);

export default defineConfig(({ mode }) => {
  const durationsFile = process.env.TEST_DURATIONS || undefined;
  const summary = new SummaryReporter({
    strict: mode === "strict",
    unmetBySuite,
    unmetByTag,
    durationsFile,
    quickTiers,
  });
  return {
    test: {
      projects,
      reporters: [new ProgressReporter(), summary],
      silent: "passed-only" as const,
      sequence: { sequencer: LongestFirst },
    },
  };
});
