import { describe, expect, it } from "vitest";
import { LoopBackpressure } from "../../src/process/loop-backpressure.ts";

/** Creates a backpressure instance whose successive timers fire with the given lags, and on time after that. */
function loopWithLags(...lagsMs: readonly number[]) {
  let nowMs = 0;
  let probes = 0;
  const sleep = async (ms: number) => {
    nowMs += ms + (lagsMs[probes] ?? 0);
    probes += 1;
  };
  return { calm: new LoopBackpressure({ sleep, nowMs: () => nowMs }), probes: () => probes, nowMs: () => nowMs };
}

describe("whenResponsive", () => {
  it("resolves after the first timer that fires on time", async () => {
    const loop = loopWithLags(5);
    await loop.calm.whenResponsive();
    expect(loop.probes()).toBe(1);
  });

  it("keeps waiting while timers fire late", async () => {
    const loop = loopWithLags(400, 300, 90, 0);
    await loop.calm.whenResponsive();
    expect(loop.probes()).toBe(4);
  });

  it("gives up after 3 s", async () => {
    const loop = loopWithLags(...Array.from({ length: 100 }, () => 500));
    await loop.calm.whenResponsive();
    expect(loop.nowMs()).toBeGreaterThan(3_000);
    expect(loop.nowMs()).toBeLessThan(4_000);
  });

  it("gives up at the caller's limit", async () => {
    const loop = loopWithLags(...Array.from({ length: 100 }, () => 90));
    await loop.calm.whenResponsive(500);
    expect(loop.nowMs()).toBeLessThan(700);
  });
});
