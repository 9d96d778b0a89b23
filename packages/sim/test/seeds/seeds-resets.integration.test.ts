import { testSeeds } from "./seed-suite.ts";

testSeeds(1, 30, { resets: true, data: true, pins: true });
