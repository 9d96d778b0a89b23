import { testSeeds } from "./seed-suite.ts";

testSeeds(1, 300, { lasting: true });
