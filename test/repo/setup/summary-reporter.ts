import { writeFileSync } from "node:fs";
import type { Reporter, TestCase, TestModule } from "vitest/node";
import { suiteOfProject } from "./schedule.ts";
import { extendedSuites } from "./suites.ts";

export interface SummaryOptions {
  readonly strict: boolean;
  /** The tiers that ran without their slow files. */
  readonly quickTiers: readonly string[];
  /** The missing prerequisite of each suite. `unmetByTag` has the same for each tag. */
  readonly unmetBySuite: ReadonlyMap<string, string | undefined>;
  readonly unmetByTag: ReadonlyMap<string, string | undefined>;
  /** Where to write each file's duration, as tab-separated seconds, suite and path. */
  readonly durationsFile: string | undefined;
}

export class SummaryReporter implements Reporter {
  readonly #options: SummaryOptions;

  constructor(options: SummaryOptions) {
    this.#options = options;
  }

  onTestRunEnd(modules: readonly TestModule[], errors: readonly unknown[]): void {
    const { strict, durationsFile, quickTiers } = this.#options;
    if (durationsFile !== undefined) writeFileSync(durationsFile, durations(modules));
    const tests = (state: "passed" | "failed" | "skipped") =>
      modules.flatMap((module) => [...module.children.allTests(state)]);
    const skipped = tests("skipped");
    const lines = [...Map.groupBy(skipped, (test) => this.#reason(test))].map(([reason, group]) => {
      const files = [...new Set(group.map(({ module }) => module.relativeModuleId))];
      const where = files.length > 3 ? `${files.length} files` : files.join(", ");
      return `Skipped ${group.length} in ${where}: ${reason}`;
    });
    const ran = new Set(modules.map(({ project }) => suiteOfProject(project.name)));
    const others = Object.keys(extendedSuites).filter((name) => !ran.has(name));
    if (quickTiers.length > 0) lines.push(`Slow files were left out. To run them: npm test -- ${quickTiers.join(" ")}`);
    if (ran.has("unit") && ran.has("system"))
      lines.push(`Not run (npm run test:extended -- NAME): ${others.join(", ")}`);
    if (strict && skipped.length > 0) {
      lines.push("Failed: --strict allows no skipped test.");
      process.exitCode = 1;
    }
    // Also count files that fail to load, failed hooks and unhandled errors, none of which shows as a failed test.
    const containers = modules.flatMap((module) => [module, ...module.children.allSuites()]);
    const failed = tests("failed").length + containers.filter((one) => one.errors().length > 0).length + errors.length;
    lines.push(`${tests("passed").length} passed, ${failed} failed, ${skipped.length} skipped`);
    console.log(lines.join("\n"));
  }

  #reason(test: TestCase): string {
    const name = suiteOfProject(test.project.name);
    const ofSuite = this.#options.unmetBySuite.get(name);
    if (ofSuite !== undefined) return `the suite ${name} cannot run here: ${withRemedy(ofSuite, name)}`;
    const ofTag = test.tags.map((tag) => this.#options.unmetByTag.get(tag)).find((problem) => problem !== undefined);
    if (ofTag !== undefined) return withRemedy(ofTag, name);
    const result = test.result();
    return (result.state === "skipped" ? result.note : undefined) ?? "a filter, a condition or a failed hook";
  }
}

function withRemedy(problem: string, suite: string): string {
  if (!problem.startsWith("not installed")) return problem;
  return `${problem} (npm run test:setup${suite in extendedSuites ? ` -- ${suite}` : ""})`;
}

function durations(modules: readonly TestModule[]): string {
  return modules
    .map((module) => {
      const { collectDuration, duration } = module.diagnostic();
      return { seconds: (collectDuration + duration) / 1000, module };
    })
    .toSorted((left, right) => right.seconds - left.seconds)
    .map(
      ({ seconds, module }) =>
        `${seconds.toFixed(1)}\t${suiteOfProject(module.project.name)}\t${module.relativeModuleId}\n`,
    )
    .join("");
}
