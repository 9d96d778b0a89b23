import { testSeeds } from "./seed-suite.ts";

testSeeds(1, 100, { data: true, maintenance: true });
