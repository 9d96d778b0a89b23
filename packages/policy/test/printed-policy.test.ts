import { readdirSync, readFileSync } from "node:fs";
import fc from "fast-check";
import { expect, test } from "vitest";
import { Random } from "../../../test/support/random.ts";
import { parsePolicy } from "../src/syntax/parse-policy.ts";
import { randomPolicy } from "./differential/generator.ts";
import { printedPolicy } from "./printed-policy.ts";

/** Returns a policy's syntax tree without positions and raw source text. */
function shapeOf(text: string): unknown {
  const { ast, diagnostics } = parsePolicy(text, "p.cf");
  expect(diagnostics.filter(({ severity }) => severity === "error")).toEqual([]);
  return JSON.parse(JSON.stringify(ast, (key, value) => (key === "position" || key === "raw" ? undefined : value)));
}

const isValid = (text: string) => parsePolicy(text, "p.cf").diagnostics.every(({ severity }) => severity !== "error");

test("printing and reparsing a random policy yields the same tree", () => {
  let valid = 0;
  fc.assert(
    fc.property(fc.nat({ max: 1_000_000 }), (seed) => {
      const text = randomPolicy(new Random(seed));
      if (!isValid(text)) return;
      valid += 1;
      expect(shapeOf(printedPolicy(parsePolicy(text, "p.cf").ast))).toEqual(shapeOf(text));
    }),
    { seed: 13, numRuns: 300 },
  );
  expect(valid).toBeGreaterThan(100);
});

test("printing and reparsing each fixture policy yields the same tree", () => {
  const directories = ["../../../test/fixtures/seed/", "fixtures/evaluation/", "golden/evaluation/"];
  const texts = directories.flatMap((directory) => {
    const url = new URL(directory, import.meta.url);
    return readdirSync(url).flatMap((name) => (name.endsWith(".cf") ? [readFileSync(new URL(name, url), "utf8")] : []));
  });
  const valid = texts.filter(isValid);
  expect(valid.length).toBeGreaterThan(10);
  for (const text of valid) expect(shapeOf(printedPolicy(parsePolicy(text, "p.cf").ast))).toEqual(shapeOf(text));
});
