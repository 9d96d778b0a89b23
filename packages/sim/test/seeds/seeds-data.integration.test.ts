import { expect, test } from "vitest";
import { runSeed } from "../../src/seeds/seed-run.ts";
import { testSeeds } from "./seed-suite.ts";

testSeeds(1, 100, { data: true, maintenance: true });
testSeeds(1, 30, { data: true, halfCopies: true });
testSeeds(1, 60, { data: true, succession: true });

test("the destination of a migration whose source is lost fences no host for a guest that it cannot start", () => {
  expect(runSeed(2041, { data: true, maintenance: true, lasting: true })?.violation).toBeUndefined();
});
