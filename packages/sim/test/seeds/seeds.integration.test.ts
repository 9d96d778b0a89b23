import { testSeeds } from "./seed-suite.ts";

// The test suite `seeds` continues these ranges.
testSeeds(1, 200);
testSeeds(1, 100, { lasting: true });
testSeeds(501, 100, { people: true });
