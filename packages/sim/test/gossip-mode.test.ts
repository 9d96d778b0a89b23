import { expect, test } from "vitest";
import { directedFleet } from "../src/mutants/directed-fleet.ts";
import { runFleet } from "../src/seeds/run-fleet.ts";

test.each([1, 9, 10])(
  "a returning host's stale report of a copy that it gave up does not terminate the only copy (seed %i)",
  (seed) => {
    const fleet = directedFleet([
      { atMs: 10_000, kind: "class", guest: 0, hosts: [0, 1] },
      { atMs: 20_000, kind: "mute", host: 0, forMs: 45_000 + seed * 83 },
    ]);
    const guests = fleet.guests.map((guest) => ({ ...guest, mode: "gossip" as const }));
    expect(runFleet({ ...fleet, seed, guests, timing: "adversarial", tailMs: 15_000 }).violation).toBeUndefined();
  },
);
