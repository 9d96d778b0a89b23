import { testSeeds } from "./seed-suite.ts";

testSeeds(1, 100, { commands: true });
