import { expect } from "vitest";

// `toMatchObject` takes a regular expression for an object without properties, which every value matches.
expect.addEqualityTesters([
  (actual, expected) => {
    if (expected instanceof RegExp && !(actual instanceof RegExp))
      throw new TypeError(`A bare ${expected} matches every value. Use expect.stringMatching.`);
    return undefined;
  },
]);
