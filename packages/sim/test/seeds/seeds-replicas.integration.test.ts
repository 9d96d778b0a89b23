import { testSeeds } from "./seed-suite.ts";

testSeeds(1, 20, { replicas: true, maintenance: true });
