import { availableParallelism } from "node:os";
import { defineConfig, type TestProjectInlineConfiguration } from "vitest/config";
import { BaseSequencer, type TestSpecification } from "vitest/node";
import { DurationsReporter } from "./test/repo/setup/durations-reporter.ts";
import { schedulingTags, taggedPrerequisites, unmet } from "./test/repo/setup/prerequisites.ts";
import { ProgressReporter } from "./test/repo/setup/progress-reporter.ts";
import { filesIn, projectOf, suiteOfProject } from "./test/repo/setup/schedule.ts";
import { suites } from "./test/repo/setup/suites.ts";
import { SummaryReporter } from "./test/repo/setup/summary-reporter.ts";

// The CLI takes the operator's name from these variables, and script(1) its shell. CI has none of them, so no test may
// depend on one.
for (const name of ["USER", "LOGNAME", "SUDO_USER", "SHELL"]) delete process.env[name];

const unmetBySuite = new Map(Object.entries(suites).map(([name, { needs }]) => [name, unmet(needs)]));
const unmetByTag = new Map(taggedPrerequisites.map((name) => [name, unmet([name])]));
/** `run.ts` sets both variables. */
const { TEST_SELECTION: selection, TEST_TABLE: table } = process.env;
const names = selection?.split(" ") ?? Object.keys(suites);
const files = filesIn(names);
const quickTiers = names.includes("quick") ? ["integration", "system"].filter((tier) => !names.includes(tier)) : [];

/** Unit tests leave no state in modules, and reloading modules for each file would take a third of their time. */
const unit = { isolate: false, maxWorkers: "100%", testTimeout: 30_000 };
/** Files are isolated from each other, but workers are limited because fleets that share a CPU lose leases. */
const withDaemons = { maxWorkers: Math.min(2, availableParallelism()), testTimeout: 120_000, hookTimeout: 120_000 };

const projects = [...Map.groupBy(files, projectOf)].map(([name, members]): TestProjectInlineConfiguration => {
  const suite = suiteOfProject(name);
  const isAlone = name !== suite;
  return {
    test: {
      name,
      include: members.map(({ path }) => path),
      setupFiles: [
        "test/repo/setup/strict-matchers.ts",
        ...(table && suite !== "unit" ? ["test/repo/setup/cpu-meter.ts"] : []),
      ],
      // Groups run in sequence.
      sequence: { groupOrder: isAlone ? 2 : suite === "unit" ? 0 : 1 },
      tags: [
        ...schedulingTags.map((tag) => ({ name: tag })),
        ...[...unmetByTag].map(([tag, problem]) => ({ name: tag, ...(problem !== undefined && { skip: true }) })),
      ],
      expect: { poll: { timeout: 20_000 } },
      ...(suite === "unit" ? unit : withDaemons),
      ...(isAlone && { maxWorkers: 1 }),
      ...(unmetBySuite.get(suite) !== undefined && { runner: "test/repo/setup/skipping-runner.ts" }),
    },
  };
});

/** Balances the workers. A file without a measurement may be long, so it goes first. */
class LongestFirst extends BaseSequencer {
  override async sort(specifications: TestSpecification[]): Promise<TestSpecification[]> {
    const seconds = new Map(files.map(({ path, measured }) => [`${this.ctx.config.root}/${path}`, measured?.seconds]));
    const length = ({ moduleId }: TestSpecification) => seconds.get(moduleId) ?? Number.MAX_SAFE_INTEGER;
    return (await super.sort(specifications)).toSorted((left, right) => length(right) - length(left));
  }
}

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
      reporters: [new ProgressReporter(), ...(table ? [new DurationsReporter(table)] : []), summary],
      silent: "passed-only" as const,
      sequence: { sequencer: LongestFirst },
    },
  };
});
