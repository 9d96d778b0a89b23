import { testSeeds } from "./seed-suite.ts";

testSeeds(1, 20, { standbys: true });
testSeeds(21, 10, { standbys: true, memory: true });
