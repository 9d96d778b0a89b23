import { testSeeds } from "./seed-suite.ts";

testSeeds(1, 20, { pins: true });
