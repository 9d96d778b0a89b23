import { testSeeds } from "./seed-suite.ts";

testSeeds(201, 800);
