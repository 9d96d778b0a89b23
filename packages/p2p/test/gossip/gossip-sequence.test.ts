import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { GossipSequence } from "../../src/gossip/gossip-sequence.ts";

const life = 5;

function greeted(seq = 0): GossipSequence {
  const sequence = new GossipSequence();
  sequence.greet({ life, seq });
  return sequence;
}

describe("GossipSequence", () => {
  it("classifies a batch as new the first time and as replayed after that", () => {
    const sequence = greeted();
    expect(sequence.receive({ life, seq: 1 }, "gossip")).toBe("new");
    expect(sequence.receive({ life, seq: 1 }, "gossip")).toBe("replayed");
  });

  it("treats batches of an earlier agent run as replayed, and starts over for a later run", () => {
    const sequence = greeted(7);
    expect(sequence.receive({ life: life - 1, seq: 99 }, "gossip")).toBe("replayed");
    expect(sequence.receive({ life: life + 1, seq: 3 }, "gossip")).toBe("new");
    expect(sequence.takeHole(1_000)).toBeUndefined();
  });

  it("accepts a lower run number from a hello, as after the origin's clock was set back", () => {
    const sequence = greeted(7);
    sequence.greet({ life: 2, seq: 0 });
    expect(sequence.receive({ life: 2, seq: 1 }, "gossip")).toBe("new");
  });

  it("requests a gap once it is 200 ms old", () => {
    const sequence = greeted();
    sequence.receive({ life, seq: 4 }, "gossip");
    expect(sequence.takeHole(0)).toBeUndefined();
    expect(sequence.takeHole(199)).toBeUndefined();
    expect(sequence.takeHole(200)).toEqual({ life, from: 1, to: 3 });
  });

  it("detects missing trailing batches from the origin's announced position", () => {
    const sequence = greeted(3);
    sequence.announce({ life, seq: 5 });
    sequence.takeHole(0);
    expect(sequence.takeHole(300)).toEqual({ life, from: 4, to: 5 });
    expect(sequence.receive({ life, seq: 4 }, "pull")).toBe("new");
    expect(sequence.receive({ life, seq: 5 }, "pull")).toBe("new");
    expect(sequence.takeHole(1_000)).toBeUndefined();
  });

  it("classifies a batch that arrives after being pulled as a duplicate, not a replay", () => {
    const sequence = greeted();
    sequence.receive({ life, seq: 2 }, "gossip");
    sequence.receive({ life, seq: 1 }, "pull");
    expect(sequence.receive({ life, seq: 1 }, "gossip")).toBe("duplicate");
  });

  it("gives up on a gap after three pulls and counts its batches as lost", () => {
    const sequence = greeted();
    sequence.receive({ life, seq: 3 }, "gossip");
    const holes = Array.from({ length: 40 }, (_, index) => sequence.takeHole(index * 100)).filter(Boolean);
    expect(holes).toHaveLength(3);
    expect(sequence.takeLost()).toBe(2);
    expect(sequence.pullsWithoutGossip).toBe(3);
  });

  it("handles a huge jump in sequence numbers in constant time and memory", () => {
    const sequence = greeted();
    expect(sequence.receive({ life, seq: Number.MAX_SAFE_INTEGER }, "gossip")).toBe("new");
    expect(sequence.takeLost()).toBe(Number.MAX_SAFE_INTEGER - 1);
    expect(sequence.takeHole(10_000)).toBeUndefined();
  });

  it("delivers each batch exactly once, despite reordering and duplicates", () => {
    fc.assert(
      fc.property(fc.array(fc.tuple(fc.integer({ min: 1, max: 30 }), fc.boolean()), { maxLength: 120 }), (arrivals) => {
        const sequence = greeted();
        const told = new Set<number>();
        for (const [seq, pulled] of arrivals) {
          const isNew = sequence.receive({ life, seq }, pulled ? "pull" : "gossip") === "new";
          expect(isNew).toBe(!told.has(seq));
          told.add(seq);
        }
        sequence.takeHole(0);
        const hole = sequence.takeHole(500);
        const missing = Array.from({ length: Math.max(0, ...told) }, (_, index) => index + 1).filter(
          (n) => !told.has(n),
        );
        expect(hole?.from).toBe(missing[0]);
      }),
    );
  });
});
