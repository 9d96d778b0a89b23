import { expect, test } from "vitest";
import { endOfRun, generateFleet } from "../../src/seeds/generate-fleet.ts";
import { World } from "../../src/world/world.ts";
import { testSeeds } from "./seed-suite.ts";

testSeeds(1, 100, { former: true, people: true, maintenance: true });

test("most fleets with former guests delete registers", { timeout: 120_000 }, () => {
  const seeds = Array.from({ length: 10 }, (_, index) => index + 1);
  const collecting = seeds.filter((seed) => {
    const world = new World(generateFleet(seed, { former: true }));
    world.runUntil(endOfRun(world.spec));
    return world.oracle.collection.cleared > 0;
  });
  expect(collecting.length).toBeGreaterThan(seeds.length / 2);
});

testSeeds(1, 30, { names: true });
