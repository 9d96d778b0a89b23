/** Two machines with the key of one host are told apart from one machine that is started anew. */
import { describe, expect, it } from "vitest";
import { CloneDetector } from "../../src/failure-detection/clone-detector.ts";

const first = { life: 100, at: "192.0.2.2" };
const copy = { life: 90, at: "192.0.2.3" };

function greetings(...all: (typeof first)[]) {
  const watch = new CloneDetector();
  return { watch, kinds: all.map((greeting, index) => watch.greeted("h2", greeting, true, index).kind) };
}

describe("a host that greets", () => {
  it("is one machine however often its agent is started, also from a new address", () => {
    const restarted = { ...first, life: 101 };
    const moved = { life: 102, at: "192.0.2.9" };
    const { watch, kinds } = greetings(first, first, restarted, restarted, moved, moved);
    expect(kinds).toEqual(["ordinary", "ordinary", "ordinary", "ordinary", "moved", "ordinary"]);
    expect(watch.clonesOf("h2", 10)).toBeUndefined();
    expect(watch.refuses("h2", first.at, true, 10)).toBe(false);
  });

  it("is two when a run comes back that another one had replaced; the first is kept while it is heard", () => {
    const { watch, kinds } = greetings(first, copy, first);
    expect(kinds).toEqual(["ordinary", "moved", "clones"]);
    expect(watch.clonesOf("h2", 10)).toEqual({ kept: first, refused: copy });
    expect(watch.refuses("h2", copy.at, true, 10)).toBe(true);
    expect(watch.refuses("h2", first.at, true, 10)).toBe(false);
    expect(watch.refuses("h3", copy.at, true, 10)).toBe(false);
    // The machine that was kept is off for good: its copy takes its place.
    expect(watch.refuses("h2", copy.at, false, 10)).toBe(false);
  });

  it("keeps its place when its agent is started anew beside the copy", () => {
    const { watch } = greetings(first, copy, first, { ...first, life: 200 });
    expect(watch.refuses("h2", copy.at, true, 10)).toBe(true);
    expect(watch.clonesOf("h2", 10)?.kept.life).toBe(200);
  });

  it("is one machine where the copy comes back after the first has gone", () => {
    const { watch } = greetings(first, copy, first);
    expect(watch.greeted("h2", copy, false, 9).kind).toBe("ordinary");
    expect(watch.clonesOf("h2", 10)).toBeUndefined();
    expect(watch.refuses("h2", copy.at, true, 10)).toBe(false);
  });

  it("is no longer told as two when the second machine has been quiet for two minutes", () => {
    const { watch } = greetings(first, copy, first);
    expect(watch.clonesOf("h2", 100_000)).toBeDefined();
    watch.refuses("h2", copy.at, true, 100_000);
    expect(watch.clonesOf("h2", 219_999)).toBeDefined();
    expect(watch.clonesOf("h2", 220_001)).toBeUndefined();
  });

  it("is told as two from one address too, and neither is refused there", () => {
    const { watch, kinds } = greetings(first, { ...first, life: 90 }, first);
    expect(kinds.at(-1)).toBe("clones");
    expect(watch.refuses("h2", first.at, true, 10)).toBe(false);
  });
});
