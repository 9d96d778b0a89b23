import { expect, test } from "vitest";
import { blockBytes, differencesMax, differingBlocks } from "../../../src/jobs/storage/replica-comparison.ts";
import { immediately, run } from "../../../src/task.ts";

function compare(volumeBytes: number, differs: (offset: number, bytes: number) => boolean) {
  const seen = { blocks: [] as number[], readBytes: 0, comparedBytes: 0 };
  const isEqual = (offset: number, bytes: number) =>
    immediately(() => {
      seen.readBytes += bytes;
      return !differs(offset, bytes);
    });
  run(
    differingBlocks({ isEqual, onProgress: (comparedBytes) => Object.assign(seen, { comparedBytes }) }, volumeBytes),
    (outcome) => {
      if (!outcome.ok) throw outcome.error;
      seen.blocks = outcome.value.map((offset) => offset / blockBytes);
    },
  );
  return seen;
}

const covers = (at: number) => (offset: number, bytes: number) => offset <= at && at < offset + bytes;
const size = 200 * blockBytes + 512;

test("equal replicas are read once, to their last sector", () => {
  expect(compare(size, () => false)).toEqual({ blocks: [], readBytes: size, comparedBytes: size });
});

test.each([0, 63, 64, 199, 200])("a difference in block %i is located", (block) => {
  expect(compare(size, covers(block * blockBytes + 100)).blocks).toEqual([block]);
});

test("a block that was being written at two readings does not count", () => {
  let readings = 0;
  const isInFlight = (offset: number, bytes: number) =>
    covers(0)(offset, bytes) && (bytes > blockBytes || ++readings < 3);
  expect(compare(size, isInFlight).blocks).toEqual([]);
});

test("replicas that differ everywhere are not read to their end", () => {
  const { blocks, readBytes } = compare(2 ** 42, () => true);
  expect(blocks).toHaveLength(differencesMax);
  expect(readBytes).toBeLessThan(2 ** 30);
});
