import { testSeeds } from "./seed-suite.ts";

testSeeds(1, 30, { crashes: true });
