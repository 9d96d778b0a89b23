import { BaseSequencer, type TestSpecification } from "vitest/node";

/** Tests of whole fleets, real or simulated. */
const fleets = /\/(test\/(fleet|platform)|packages\/(sim|cli|sandbox)\/test|packages\/agent\/test\/daemon)\//;

/** Files that take minutes. */
const longest = /\/(compose|package-lifecycle|kill-anywhere|tutorial)\.system\.test\.ts$/;

/** Balances the workers. Vitest knows durations only from earlier runs, which CI does not have. */
export class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rank = ({ project, moduleId }: TestSpecification) => {
      const length = longest.test(moduleId) ? 0 : fleets.test(moduleId) ? 1 : 2;
      return 3 * project.config.sequence.groupOrder + length;
    };
    return (await super.sort(files)).toSorted((left, right) => rank(left) - rank(right));
  }
}
