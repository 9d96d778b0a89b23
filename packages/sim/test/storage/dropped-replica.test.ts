import { expect, test } from "vitest";
import { mirrored } from "../../src/mutants/replicas.ts";
import { renderLine, SimulationLog } from "../../src/time/simulation-log.ts";
import { World } from "../../src/world/world.ts";

test("a guest that has just left policy may write without its peer, also after an agent restart", () => {
  const spec = mirrored([
    { atMs: 20_000, kind: "promise", guest: 0, promised: false },
    { atMs: 30_000, kind: "agent-crash", host: 0, forMs: 500 },
    { atMs: 35_000, kind: "link-cut", guest: 0, forMs: 20_000 },
  ]);
  const log = new SimulationLog();
  new World(spec, { log }).runUntil(40_000);
  expect(log.lines.map(renderLine)).toContainEqual(expect.stringContaining("fence-peer handler exits: recorded"));
});
