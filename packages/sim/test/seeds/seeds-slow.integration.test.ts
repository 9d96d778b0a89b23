import { testSeeds } from "./seed-suite.ts";

// With fixed ballot timers, seeds 39, 45, 62, 63 and 70 do not fail over in time.
testSeeds(31, 40, { slow: true });
