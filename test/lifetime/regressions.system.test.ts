import { readdirSync } from "node:fs";
import { expect, test } from "vitest";
import { lifetime } from "./lifetime-process.ts";

const files = readdirSync(`${import.meta.dirname}/sequences`).filter((name) => name !== "fixed.txt");

test.for(files)("the sequence %s passes", { timeout: 900_000 }, async (name, { signal }) => {
  const output = await lifetime(signal, `sequences/${name}`);
  expect(output, output).toContain("had 0 new failures");
  expect(output).not.toContain("# skipped");
});
