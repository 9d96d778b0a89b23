import { readdirSync, readFileSync } from "node:fs";
import { describe, expect, it } from "vitest";
import { report } from "./support.ts";

/** After a change, review the diff of the golden files and run `npx vitest run -u`. */
function cases(directory: string): readonly { readonly name: string; readonly text: string }[] {
  const url = new URL(`${directory}/`, import.meta.url);
  const names = readdirSync(url).filter((name) => name.endsWith(".cf"));
  return names.sort().map((name) => ({ name, text: readFileSync(new URL(name, url), "utf8") }));
}

describe("the example policies in test/fixtures/seed", () => {
  it.each(cases("../../../test/fixtures/seed"))(
    "the diagnostics for $name match its golden file",
    async ({ name, text }) => {
      await expect(report(text, name)).toMatchFileSnapshot(`golden/seed/${name.replace(/\.cf$/, ".txt")}`);
    },
  );
});

describe("policies with common mistakes", () => {
  it.each(cases("golden/mistakes"))("the diagnostics for $name match its golden file", async ({ name, text }) => {
    await expect(report(text, name)).toMatchFileSnapshot(`golden/mistakes/${name.replace(/\.cf$/, ".txt")}`);
  });
});
