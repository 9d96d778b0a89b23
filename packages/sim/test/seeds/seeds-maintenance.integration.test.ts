import { expect, test } from "vitest";
import { runSeed } from "../../src/seeds/seed-run.ts";
import { testSeeds } from "./seed-suite.ts";

testSeeds(1, 100, { maintenance: true });

test.each([[515, "a guest in gossip mode whose release could not be told was planned again and again"]])(
  "the promise holds in the fleet of seed %i, where once %s",
  (seed) => {
    expect(runSeed(seed, { maintenance: true })?.violation).toBeUndefined();
  },
);
