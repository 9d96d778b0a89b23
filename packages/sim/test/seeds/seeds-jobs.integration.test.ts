import { testSeeds } from "./seed-suite.ts";

testSeeds(1, 60, { guestJobs: true, crashes: true, pins: true });
