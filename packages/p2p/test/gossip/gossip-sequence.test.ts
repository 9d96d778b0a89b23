import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { GossipSequence } from "../../src/gossip/gossip-sequence.ts";

const life = 5;

function afterHello(seq = 0): GossipSequence {
  const sequence = new GossipSequence();
  sequence.onHello({ life, seq });
  return sequence;
}

describe("GossipSequence", () => {
  it("classifies a batch as new the first time and as replayed after that", () => {
    const sequence = afterHello();
    expect(sequence.receive({ life, seq: 1 }, "gossip")).toBe("new");
    expect(sequence.receive({ life, seq: 1 }, "gossip")).toBe("replayed");
  });

  it("treats batches of an earlier agent run as replayed, and starts over for a later run", () => {
    const sequence = afterHello(7);
    expect(sequence.receive({ life: life - 1, seq: 99 }, "gossip")).toBe("replayed");
    expect(sequence.receive({ life: life + 1, seq: 3 }, "gossip")).toBe("new");
    expect(sequence.takeGap(1_000)).toBeUndefined();
  });

  it("accepts a lower run number from a hello, as after the origin's clock was set back", () => {
    const sequence = afterHello(7);
    sequence.onHello({ life: 2, seq: 0 });
    expect(sequence.receive({ life: 2, seq: 1 }, "gossip")).toBe("new");
  });

  it("requests a gap once it is 200 ms old", () => {
    const sequence = afterHello();
    sequence.receive({ life, seq: 4 }, "gossip");
    expect(sequence.takeGap(0)).toBeUndefined();
    expect(sequence.takeGap(199)).toBeUndefined();
    expect(sequence.takeGap(200)).toEqual({ life, from: 1, to: 3 });
  });

  it("detects missing trailing batches from the origin's announced position", () => {
    const sequence = afterHello(3);
    sequence.announce({ life, seq: 5 });
    sequence.takeGap(0);
    expect(sequence.takeGap(300)).toEqual({ life, from: 4, to: 5 });
    expect(sequence.receive({ life, seq: 4 }, "pull")).toBe("new");
    expect(sequence.receive({ life, seq: 5 }, "pull")).toBe("new");
    expect(sequence.takeGap(1_000)).toBeUndefined();
  });

  it("classifies a batch that arrives after being pulled as a duplicate, not a replay", () => {
    const sequence = afterHello();
    sequence.receive({ life, seq: 2 }, "gossip");
    sequence.receive({ life, seq: 1 }, "pull");
    expect(sequence.receive({ life, seq: 1 }, "gossip")).toBe("duplicate");
  });

  it("gives up on a gap after three pulls and counts its batches as lost", () => {
    const sequence = afterHello();
    sequence.receive({ life, seq: 3 }, "gossip");
    const gaps = Array.from({ length: 40 }, (_, index) => sequence.takeGap(index * 100)).filter(Boolean);
    expect(gaps).toHaveLength(3);
    expect(sequence.takeLost()).toBe(2);
    expect(sequence.pullsWithoutGossip).toBe(3);
  });

  it("handles a huge jump in sequence numbers in constant time and memory", () => {
    const sequence = afterHello();
    expect(sequence.receive({ life, seq: Number.MAX_SAFE_INTEGER }, "gossip")).toBe("new");
    expect(sequence.takeLost()).toBe(Number.MAX_SAFE_INTEGER - 1);
    expect(sequence.takeGap(10_000)).toBeUndefined();
  });

  it("delivers each batch exactly once, despite reordering and duplicates", () => {
    fc.assert(
      fc.property(fc.array(fc.tuple(fc.integer({ min: 1, max: 30 }), fc.boolean()), { maxLength: 120 }), (arrivals) => {
        const sequence = afterHello();
        const delivered = new Set<number>();
        for (const [seq, pulled] of arrivals) {
          const isNew = sequence.receive({ life, seq }, pulled ? "pull" : "gossip") === "new";
          expect(isNew).toBe(!delivered.has(seq));
          delivered.add(seq);
        }
        sequence.takeGap(0);
        const gap = sequence.takeGap(500);
        const missing = Array.from({ length: Math.max(0, ...delivered) }, (_, index) => index + 1).filter(
          (n) => !delivered.has(n),
        );
        expect(gap?.from).toBe(missing[0]);
      }),
    );
  });
});
