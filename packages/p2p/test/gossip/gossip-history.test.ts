import { expect, test } from "vitest";
import { GossipHistory } from "../../src/gossip/gossip-history.ts";
import { historyBatches } from "../../src/peer-limits.ts";
import { encodeFrame } from "../../src/schemas/wire-codec.ts";

test("the history keeps its latest batches without retaining the encoder's shared buffers", () => {
  const history = new GossipHistory(1);
  const sent = Array.from({ length: 2 * historyBatches }, (_, index) => {
    encodeFrame("other traffic".repeat(1_000));
    const bytes = encodeFrame({ index });
    history.add(bytes);
    return [...bytes];
  }).slice(-historyBatches);
  const kept = history.range(1, history.position.seq);
  expect(kept.map((bytes) => [...bytes])).toEqual(sent);
  const buffers = new Set(kept.map(({ buffer }) => buffer));
  expect([...buffers].reduce((sum, { byteLength }) => sum + byteLength, 0)).toBe(sent.flat().length);
});
