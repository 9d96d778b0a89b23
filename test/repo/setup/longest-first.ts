import { BaseSequencer, type TestSpecification } from "vitest/node";
import { extendedSuites } from "./suites.ts";

/** Tests of whole fleets, real or simulated. */
const fleets = /\/(test\/fleet|packages\/(sim|cli)\/test|packages\/agent\/test\/daemon)\//;

/** Balances the workers. Vitest knows durations only from earlier runs, which CI does not have. */
export class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rank = ({ project, moduleId }: TestSpecification) => {
      const length = project.name in extendedSuites ? 0 : fleets.test(moduleId) ? 1 : 2;
      return 3 * project.config.sequence.groupOrder + length;
    };
    return (await super.sort(files)).toSorted((left, right) => rank(left) - rank(right));
  }
}
