import { expect, it } from "vitest";
import { IoHistory } from "../src/base/io-history.ts";

it.each([
  ["completes requests", [1, 2, 3, 4], true, undefined],
  ["is idle, with connections that work", [1, 1, 1, 1], false, undefined],
  ["has just stalled", [1, 2, 3, 3], true, undefined],
  ["has stalled", [1, 2, 2, 2], true, 10_000],
  ["has a blocked QEMU", [1, undefined, undefined, undefined], true, 15_000],
])("the stall of a guest that %s", (_, counts, isUnanswered, stalledMs) => {
  const history = new IoHistory(10_000);
  for (const [index, completed] of counts.entries()) history.add({ completed, isUnanswered }, index * 5_000);
  expect(history.stalledMs).toBe(stalledMs);
});
