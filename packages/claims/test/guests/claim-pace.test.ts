import { describe, expect, it } from "vitest";
import { ClaimPace } from "../../src/guests/claim-pace.ts";
import { profiles } from "../../src/profile.ts";

const at = (ms: number) => ({ bootMs: ms, monoMs: ms });

/** Fills the portion at `fromMs`; the voters have answered it at `toMs`. */
function portion(pace: ClaimPace, fromMs: number, toMs: number) {
  const size = pace.room;
  for (let n = 0; n < size; n += 1) pace.begin(at(fromMs));
  pace.idle(at(toMs), profiles.lan);
  return size;
}

describe("the pace of many claims", () => {
  it("grows without a rest while the voters are quick, up to what one ballot carries", () => {
    const pace = new ClaimPace();
    const sizes = Array.from({ length: 14 }, (_, n) => portion(pace, n * 10, n * 10 + 10));
    expect(sizes).toEqual([8, 16, 24, 32, 40, 48, 56, 64, 72, 80, 88, 96, 96, 96]);
  });

  it("rests as long as a slow portion took, however often it is looked at, and goes on with half", () => {
    const pace = new ClaimPace();
    portion(pace, 0, 10);
    portion(pace, 10, 610);
    pace.idle(at(1_200), profiles.lan);
    expect([pace.room, pace.nextMs]).toEqual([0, 1_210]);
    pace.idle(at(1_210), profiles.lan);
    expect([pace.room, pace.nextMs]).toEqual([8, Number.POSITIVE_INFINITY]);
  });

  it("goes on resting while the guests of a slow portion are starting", () => {
    const pace = new ClaimPace();
    portion(pace, 0, 600);
    pace.idle(at(1_800), profiles.lan, true);
    expect([pace.room, pace.nextMs]).toEqual([0, 2_050]);
  });

  it("rests no longer for the slowest voters than a lease lasts, and never stops altogether", () => {
    const pace = new ClaimPace();
    for (let ms = 0; ms < 100_000; ms += 14_000) {
      portion(pace, ms, ms + 10_000);
      pace.idle(at(ms + 14_000), profiles.lan);
      expect(pace.room).toBe(6);
    }
  });

  it("does not rest after a few slow claims, and begins small the next time", () => {
    const pace = new ClaimPace();
    portion(pace, 0, 10);
    pace.begin(at(10));
    pace.idle(at(3_000), profiles.lan);
    expect([pace.room, pace.nextMs]).toEqual([8, Number.POSITIVE_INFINITY]);
  });
});
