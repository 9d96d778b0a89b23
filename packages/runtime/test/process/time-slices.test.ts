import { describe, expect, it } from "vitest";
import { runInSlices } from "../../src/process/time-slices.ts";

function* work(steps: number, stepMs: number, onStep: (step: number) => void): Generator<undefined, string> {
  for (let step = 0; step < steps; step += 1) {
    const began = performance.now();
    while (performance.now() - began < stepMs);
    onStep(step);
    yield;
  }
  return "done";
}

describe("runInSlices", () => {
  it("yields to the event loop long before the work is finished", async () => {
    let step = 0;
    let seenAt: number | undefined;
    const result = runInSlices(work(40, 4, (now) => (step = now)));
    setImmediate(() => {
      seenAt = step;
    });
    expect(await result).toBe("done");
    expect(seenAt).toBeLessThan(10);
  });

  it("rejects with the generator's error", async () => {
    const failing = work(3, 0, (step) => {
      if (step === 1) throw new Error("no more");
    });
    await expect(runInSlices(failing)).rejects.toThrow("no more");
  });
});
