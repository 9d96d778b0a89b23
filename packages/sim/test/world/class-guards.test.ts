import { expect, test } from "vitest";
import { directedFleet } from "../../src/mutants/directed-fleet.ts";
import { runFleet } from "../../src/seeds/run-fleet.ts";

/** h2 cannot learn from its peers that the guest has an owner. The oracle excuses manual starts, so this measures. */
function overlapMs(guardedIsUnknown: boolean): number {
  const fleet = directedFleet([
    { atMs: 15_000, kind: "deaf", host: 1, forMs: 60_000 },
    { atMs: 16_000, kind: "agent-restart", host: 1 },
    { atMs: 20_000, kind: "hand-start", host: 1, guest: 0 },
  ]);
  const disk = { kind: "no locks", client: "process" } as const;
  const guests = fleet.guests.map((guest) => ({ ...guest, guarded: true, disk }));
  const { overlaps } = runFleet({ ...fleet, guests }, { guardedIsUnknown });
  return Math.max(...overlaps.map(({ forMs }) => forMs));
}

test("a host suspends a manual start of a guest whose class guard is false there, because it knows the promise", () => {
  expect(overlapMs(false)).toBeLessThan(1_000);
  expect(overlapMs(true)).toBeGreaterThan(50_000);
});
