/** Decides which test files a name selects, and which of them need the machine to themselves. */
import { globSync, readFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { basename, join, matchesGlob } from "node:path";
import { areas } from "./areas.ts";
import { checkout } from "./checkout.ts";
import { type Measurement, readDurations } from "./durations.ts";
import { excludedFrom, suites, tiers } from "./suites.ts";

export interface TestFile {
  readonly path: string;
  readonly suite: string;
  readonly measured: Measurement | undefined;
  /** The file's `@module-tag`s. */
  readonly tags: readonly string[];
}

const quickSeconds = 6;

export function matches(path: string, globs: readonly string[]): boolean {
  // Comparing the literal ends first avoids most calls of `matchesGlob`, which is slow.
  return globs.some((glob) => {
    const parts = glob.split(/[*{}]/);
    return path.startsWith(parts[0] ?? "") && path.endsWith(parts.at(-1) ?? "") && matchesGlob(path, glob);
  });
}

export function suitesOf(path: string): string[] {
  return Object.keys(suites).filter(
    (name) => matches(path, suites[name]?.files ?? []) && !matches(path, excludedFrom(name)),
  );
}

export function testFiles(): readonly TestFile[] {
  const durations = readDurations();
  const exclude = (path: string) => basename(path) === "node_modules";
  return globSync("**/*.test.ts", { cwd: checkout, exclude })
    .sort()
    .map((path) => ({
      path,
      suite: suitesOf(path)[0] ?? "unit",
      measured: durations.get(path),
      tags: readFileSync(join(checkout, path), "utf8").match(/(?<=@module-tag )[\w-]+/g) ?? [],
    }));
}

/** @param name a suite, `quick` or `gate` */
export function isIn(name: string, file: TestFile): boolean {
  if (name === "gate") return isIn("quick", file) || Object.values(areas).some(({ gate }) => matches(file.path, gate));
  if (name !== "quick") return name === file.suite;
  return file.suite in tiers && (file.tags.includes("quick") || (file.measured?.seconds ?? 0) <= quickSeconds);
}

export function filesIn(names: readonly string[]): readonly TestFile[] {
  return testFiles().filter((file) => names.some((name) => isIn(name, file)));
}

/** Fleets that starve lose their leases, so a file runs alone if it keeps two thirds of the CPUs busy, or might. */
export function runsAlone({ suite, measured, tags }: TestFile, cpus = availableParallelism()): boolean {
  if (tags.includes("exclusive")) return true;
  if (measured?.commit === undefined) return !(suite in tiers);
  return measured.seconds > 30 && (measured.cpuSeconds ?? 0) / measured.seconds > (cpus * 2) / 3;
}

/** Vitest limits workers by project, so a suite has a second project for the files that run alone. */
export const projectOf = (file: TestFile) => (runsAlone(file) ? `${file.suite}:alone` : file.suite);
export const suiteOfProject = (project: string) => project.replace(/:alone$/, "");
