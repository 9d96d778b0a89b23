import type { Message } from "@berth/claims";
import { expect, test } from "vitest";
import type { Fault } from "../../src/faults/faults.ts";
import { anyHost, directedFleet } from "../../src/mutants/directed-fleet.ts";
import { buildsWith } from "../../src/mutants/mutant.ts";
import { World } from "../../src/world/world.ts";

function worldAt(atMs: number, faults: readonly Fault[]): World {
  const world = new World(directedFleet(faults));
  world.runUntil(atMs);
  return world;
}

const exemptions = ({ oracle }: World) => oracle.executions.copiesOf("web1").map(({ exemption }) => exemption);

test("a claim without a fence is reported although the owner's copy does not execute at that moment", () => {
  const spec = directedFleet([anyHost, { atMs: 20_000, kind: "partition", side: [0], forMs: 20_000 }]);
  const world = new World(spec, {
    builds: buildsWith({ needsFence: () => false }),
    dropped: ({ kind }) => kind === "fence",
  });
  while (world.queue.runNext(35_000));
  expect(world.oracle.violations.map(({ code }) => code)).toEqual(["RIVAL_CLAIM"]);
});

test.each([
  [500, undefined],
  [10_000, "wake-up"],
])("after a sleep of %i ms the exemption of a copy is %s", (forMs, exemption) => {
  expect(exemptions(worldAt(20_001 + forMs, [{ atMs: 20_000, kind: "freeze", host: 0, forMs }]))).toEqual([exemption]);
});

test("a copy that begins under its claim during a change of mode counts as soon as the change is over", () => {
  const world = worldAt(30_100, [
    { atMs: 19_999, kind: "mode", guest: 0, mode: "gossip" },
    { atMs: 20_000, kind: "mode", guest: 0, mode: "quorum" },
    { atMs: 25_000, kind: "freeze", host: 0, forMs: 100 },
  ]);
  expect(exemptions(world)).toEqual([undefined]);
});

test("a copy that outlasts a shortened long lease is reported then, and not at the end of the original lease", () => {
  const world = worldAt(40_000, [{ atMs: 20_000, kind: "hold", host: 0, subject: "fleet", forMs: 600_000 }]);
  const owner = world.machineAt(0);
  const shorten: Message = {
    kind: "hold",
    fleet: "sim",
    cfg: 1,
    life: 1,
    inc: 1,
    nonce: "n",
    attempt: 1,
    leaseMs: 0,
    orders: [],
  };
  // Only the oracle sees this request, so the host keeps running its guest as if it had ignored its own deadline.
  world.network.partition([0], 1);
  world.oracle.sent(owner, "h2", shorten);
  world.runUntil(50_000);
  expect(world.oracle.violations.map(({ code }) => code)).toEqual(["RUN_PAST_DEADLINE"]);
});
