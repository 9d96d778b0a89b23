import { expect, test } from "vitest";
import { directedFleet } from "../../src/mutants/directed-fleet.ts";
import { outageMutants } from "../../src/mutants/outages.ts";
import { livenessViolation } from "../../src/oracle/liveness.ts";
import { endOfRun } from "../../src/seeds/generate-fleet.ts";
import { World } from "../../src/world/world.ts";

test.each(outageMutants)("only the check for outages without a cause catches $name", ({ directed, world: options }) => {
  for (const spec of directed) {
    const world = new World(spec, options);
    while (world.queue.runNext(endOfRun(spec)));
    const codes = world.oracle.violations.map(({ code }) => code);
    expect(codes.length).toBeGreaterThan(0);
    expect(codes.filter((code) => !code.endsWith("_WITHOUT_CAUSE"))).toEqual([]);
    expect(livenessViolation(world)).toEqual([]);
  }
});

test.each([
  ["source", [0], 10_000],
  ["voters", [1, 2, 3], 3_000],
])("a migration keeps the guest's memory although the disks of the %s are slow", (_, hosts, slowMs) => {
  const spec = directedFleet([
    { atMs: 10_000, kind: "class", guest: 0, hosts: [0, 1, 2] },
    { atMs: 20_000, kind: "move", guest: 0, to: 1 },
    ...hosts.map((host) => ({ atMs: 21_000, kind: "slow-disk" as const, host, slowMs, forMs: 25_000 })),
  ]);
  const guests = spec.guests.map((guest) => ({ ...guest, promise: { movable: true } }));
  const world = new World({ ...spec, guests, timing: "steady" });
  world.runUntil(endOfRun(spec));
  expect(world.oracle.violations).toEqual([]);
  expect(world.oracle.executions.copiesOf("web1").map(({ node }) => node)).toEqual([1]);
  expect(world.oracle.writes.boots("web1")).toBe(1);
});
