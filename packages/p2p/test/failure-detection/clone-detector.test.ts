import { describe, expect, it } from "vitest";
import { CloneDetector } from "../../src/failure-detection/clone-detector.ts";

const first = { life: 100, at: "192.0.2.2" };
const copy = { life: 90, at: "192.0.2.3" };

function receiveHellos(...all: (typeof first)[]) {
  const watch = new CloneDetector();
  return { watch, kinds: all.map((run, index) => watch.onHello("h2", run, true, index).kind) };
}

describe("CloneDetector", () => {
  it("reports no clone when an agent restarts, even at a new address", () => {
    const restarted = { ...first, life: 101 };
    const moved = { life: 102, at: "192.0.2.9" };
    const { watch, kinds } = receiveHellos(first, first, restarted, restarted, moved, moved);
    expect(kinds).toEqual(["ordinary", "ordinary", "ordinary", "ordinary", "moved", "ordinary"]);
    expect(watch.clonesOf("h2", 10)).toBeUndefined();
    expect(watch.refuses("h2", first.at, true, 10)).toBe(false);
  });

  it("detects a clone when a replaced agent run returns, and refuses it while the first machine is reachable", () => {
    const { watch, kinds } = receiveHellos(first, copy, first);
    expect(kinds).toEqual(["ordinary", "moved", "clones"]);
    expect(watch.clonesOf("h2", 10)).toEqual({ kept: first, refused: copy });
    expect(watch.refuses("h2", copy.at, true, 10)).toBe(true);
    expect(watch.refuses("h2", first.at, true, 10)).toBe(false);
    expect(watch.refuses("h3", copy.at, true, 10)).toBe(false);
    // Once the original is unreachable, the clone is accepted.
    expect(watch.refuses("h2", copy.at, false, 10)).toBe(false);
  });

  it("keeps refusing the clone after the original's agent restarts", () => {
    const { watch } = receiveHellos(first, copy, first, { ...first, life: 200 });
    expect(watch.refuses("h2", copy.at, true, 10)).toBe(true);
    expect(watch.clonesOf("h2", 10)?.kept.life).toBe(200);
  });

  it("accepts the clone once the original is gone", () => {
    const { watch } = receiveHellos(first, copy, first);
    expect(watch.onHello("h2", copy, false, 9).kind).toBe("ordinary");
    expect(watch.clonesOf("h2", 10)).toBeUndefined();
    expect(watch.refuses("h2", copy.at, true, 10)).toBe(false);
  });

  it("stops reporting a clone that has been inactive for two minutes", () => {
    const { watch } = receiveHellos(first, copy, first);
    expect(watch.clonesOf("h2", 100_000)).toBeDefined();
    watch.refuses("h2", copy.at, true, 100_000);
    expect(watch.clonesOf("h2", 219_999)).toBeDefined();
    expect(watch.clonesOf("h2", 220_001)).toBeUndefined();
  });

  it("detects two clones behind one address, but refuses neither", () => {
    const { watch, kinds } = receiveHellos(first, { ...first, life: 90 }, first);
    expect(kinds.at(-1)).toBe("clones");
    expect(watch.refuses("h2", first.at, true, 10)).toBe(false);
  });
});
