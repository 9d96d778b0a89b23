import { expect, test } from "vitest";
import { blockBytes, differencesMax, differingBlocks } from "../../../src/jobs/storage/replica-comparison.ts";
import { immediately, run } from "../../../src/task.ts";

function compare(volumeBytes: number, differs: (offset: number, bytes: number) => boolean | string) {
  const seen = { blocks: [] as number[], busy: [] as number[], readBytes: 0, comparedBytes: 0 };
  const digests = (offset: number, bytes: number) =>
    immediately(() => {
      seen.readBytes += bytes;
      return ["false", String(differs(offset, bytes))];
    });
  run(
    differingBlocks(
      {
        digests,
        onBusy: (offset) => seen.busy.push(offset / blockBytes),
        onProgress: (comparedBytes) => Object.assign(seen, { comparedBytes }),
      },
      volumeBytes,
    ),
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
  expect(compare(size, () => false)).toEqual({ blocks: [], busy: [], readBytes: size, comparedBytes: size });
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

test("a block that changes between its readings is reported as busy, and hides no other", () => {
  let writes = 0;
  const differs = (offset: number, bytes: number) =>
    covers(0)(offset, bytes) ? `write ${++writes}` : covers(5 * blockBytes)(offset, bytes);
  expect(compare(size, differs)).toMatchObject({ blocks: [5], busy: [0] });
});

test("replicas that differ everywhere are not read to their end", () => {
  const { blocks, readBytes } = compare(2 ** 42, () => true);
  expect(blocks).toHaveLength(differencesMax);
  expect(readBytes).toBeLessThan(2 ** 30);
});
