import { testSeeds } from "./seed-suite.ts";

testSeeds(101, 200, { lasting: true });
testSeeds(601, 100, { people: true });
testSeeds(101, 200, { maintenance: true });
