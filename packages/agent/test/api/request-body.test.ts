import { expect, it } from "vitest";
import { parseBody } from "../../src/api/http-connection.ts";

const list = (length: number) => Array.from({ length }, () => ({}));

it("accepts an item for each guest of a large fleet", () => {
  expect(parseBody(JSON.stringify({ moves: list(10_000) }))).toHaveProperty("moves.length", 10_000);
});

it.each([
  ["one list", JSON.stringify({ moves: list(300_000) })],
  ["several lists", JSON.stringify({ a: list(15_000), b: { c: list(15_000) } })],
])("refuses too many items before validating them: %s", (_what, text) => {
  expect(() => parseBody(text)).toThrow("more than 20000 items");
});
