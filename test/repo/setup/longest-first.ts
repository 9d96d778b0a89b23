import { BaseSequencer, type TestSpecification } from "vitest/node";
import { extendedSuites } from "./suites.ts";

/** Tests of whole fleets, real or simulated. */
const fleets = /\/(test\/fleet|packages\/(sim|cli)\/test|packages\/agent\/test\/daemon)\//;

/**
 * Starts long files first, so that the workers finish at about the same time. Vitest knows durations only from earlier
 * runs, which CI does not have.
 */
export class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rank = ({ project, moduleId }: TestSpecification) => {
      const length = project.name in extendedSuites ? 0 : fleets.test(moduleId) ? 1 : 2;
      return 3 * project.config.sequence.groupOrder + length;
    };
    return (await super.sort(files)).toSorted((left, right) => rank(left) - rank(right));
  }
}
