import { testSeeds } from "./seed-suite.ts";

testSeeds(1, 60, { adoption: true });
