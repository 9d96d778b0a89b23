import { expect, test } from "vitest";
import { outageMutants } from "../src/mutants/outages.ts";
import { whatIsMissing } from "../src/oracle/wholeness.ts";
import { endOfRun } from "../src/seeds/draw-fleet.ts";
import { World } from "../src/world/world.ts";

test.each(outageMutants)("only the third guarantee's oracle catches $name", ({ directed, world: options }) => {
  for (const spec of directed) {
    const world = new World(spec, options);
    while (world.queue.runNext(endOfRun(spec)));
    const codes = world.oracle.violations.map(({ code }) => code);
    expect(codes.length).toBeGreaterThan(0);
    expect(codes.filter((code) => !code.endsWith("_WITHOUT_CAUSE"))).toEqual([]);
    expect(whatIsMissing(world)).toEqual([]);
  }
});
