import { testSeeds } from "./seed-suite.ts";

testSeeds(501, 200, { people: true });
