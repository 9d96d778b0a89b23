import { expect, test } from "vitest";
import { stopOrder } from "../../src/shutdown/stop-order.ts";

test.each([
  ["a chain in reverse", { db: [], app: ["db"], web: ["app", "db", "gone"] }, { web: 1, app: 2, db: 3 }],
  ["a cycle in some order", { a: ["b"], b: ["a"] }, { b: 1, a: 2 }],
])("a shutdown stops %s", (_, guests, expected) => {
  const { levels } = stopOrder(Object.entries(guests).map(([guest, after]) => ({ guest, after })));
  expect(Object.fromEntries(levels)).toEqual(expected);
});
