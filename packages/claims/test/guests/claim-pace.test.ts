import { describe, expect, it } from "vitest";
import { profiles } from "../../src/base/profile.ts";
import { ClaimPace } from "../../src/guests/claiming/claim-pace.ts";

const at = (ms: number) => ({ bootMs: ms, monoMs: ms });

/** Begins a full batch of claims at `fromMs`, which completes at `toMs`. Returns its size. */
function runBatch(pace: ClaimPace, fromMs: number, toMs: number) {
  const size = pace.freeSlots;
  for (let n = 0; n < size; n += 1) pace.begin(at(fromMs));
  pace.idle(at(toMs), profiles.lan);
  return size;
}

describe("claim pacing", () => {
  it("grows the batch without pausing while the voters are fast, up to the capacity of one ballot", () => {
    const pace = new ClaimPace();
    const sizes = Array.from({ length: 8 }, (_, n) => runBatch(pace, n * 10, n * 10 + 10));
    expect(sizes).toEqual([16, 32, 48, 64, 80, 96, 96, 96]);
  });

  it("begins with a smaller batch in a large fleet", () => {
    const pace = new ClaimPace();
    pace.onFleetSize(31);
    expect([runBatch(pace, 0, 5), pace.freeSlots]).toEqual([8, 16]);
  });

  it("pauses for as long as a slow batch took, however often it is polled, then halves the batch", () => {
    const pace = new ClaimPace();
    runBatch(pace, 0, 10);
    runBatch(pace, 10, 610);
    pace.idle(at(1_200), profiles.lan);
    expect([pace.freeSlots, pace.nextMs]).toEqual([0, 1_210]);
    pace.idle(at(1_210), profiles.lan);
    expect([pace.freeSlots, pace.nextMs]).toEqual([16, Number.POSITIVE_INFINITY]);
  });

  it("extends the pause while the guests of a slow batch are starting", () => {
    const pace = new ClaimPace();
    runBatch(pace, 0, 600);
    pace.idle(at(1_800), profiles.lan, true);
    expect([pace.freeSlots, pace.nextMs]).toEqual([0, 2_050]);
  });

  it("pauses for at most one lease length with very slow voters, and keeps a minimum batch size", () => {
    const pace = new ClaimPace();
    for (let ms = 0; ms < 100_000; ms += 14_000) {
      runBatch(pace, ms, ms + 10_000);
      pace.idle(at(ms + 14_000), profiles.lan);
      expect(pace.freeSlots).toBe(16);
    }
  });

  it("does not pause after a partial slow batch, and resets the batch size", () => {
    const pace = new ClaimPace();
    runBatch(pace, 0, 10);
    pace.begin(at(10));
    pace.idle(at(3_000), profiles.lan);
    expect([pace.freeSlots, pace.nextMs]).toEqual([16, Number.POSITIVE_INFINITY]);
  });
});
