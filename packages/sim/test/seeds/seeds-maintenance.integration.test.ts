import { expect, test } from "vitest";
import { runSeed } from "../../src/seeds/seed-run.ts";
import { testSeeds } from "./seed-suite.ts";

testSeeds(1, 100, { maintenance: true });

test.each([[515, "a guest in gossip mode was placed repeatedly because its release could not be published"]])(
  "the guarantees hold for seed %i (regression: %s)",
  (seed) => {
    expect(runSeed(seed, { maintenance: true })?.violation).toBeUndefined();
  },
);
