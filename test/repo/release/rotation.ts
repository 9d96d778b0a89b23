import { sourcesOf } from "../setup/areas.ts";
import { git } from "../setup/checkout.ts";
import type { TestFile } from "../setup/schedule.ts";
import type { Step } from "./run-steps.ts";

export interface Changes {
  readonly commits: number;
  readonly paths: readonly string[];
}

/** @returns undefined if the history lacks the commit, as it may after a rebase */
export function changesSince(commit: string): Changes | undefined {
  try {
    const commits = Number(git("rev-list", "--count", `${commit}..HEAD`));
    return { commits, paths: git("diff", "--name-only", "--no-renames", commit, "HEAD").split("\n") };
  } catch {
    return undefined;
  }
}

/** Files without a known pass come first, then those whose area has changed, then the rest; the oldest pass leads. */
export function mostOverdueFirst(files: readonly TestFile[], since = changesSince): TestFile[] {
  return [...Map.groupBy(files, ({ measured }) => measured?.commit)]
    .flatMap(([commit, group]) => {
      const changes = commit === undefined ? undefined : since(commit);
      return group.map((file) => {
        if (changes === undefined) return { file, rank: 0, commits: 0 };
        const sources = [file.path, ...sourcesOf(file.suite)];
        const hasChanged = changes.paths.some((path) => sources.some((source) => path.startsWith(source)));
        return { file, rank: hasChanged ? 1 : 2, commits: changes.commits };
      });
    })
    .sort((left, right) => left.rank - right.rank || right.commits - left.commits)
    .map(({ file }) => file);
}

/** Low on purpose: the deadline ends a plan that is too long, but nothing extends one that is too short. */
const unmeasuredSeconds = 60;

/** Returns the first steps that fit the time, so that only their packages need to be installed. */
export function fitting<T extends Pick<Step, "seconds" | "isAlone">>(steps: readonly T[], totalSeconds: number): T[] {
  let left = totalSeconds;
  return steps.filter(({ seconds = unmeasuredSeconds, isAlone }) => {
    if (seconds > left) return false;
    left -= isAlone ? seconds : seconds / 2;
    return true;
  });
}
