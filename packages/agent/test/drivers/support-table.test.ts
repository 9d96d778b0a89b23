import { expect, test } from "vitest";
import { tableInPage, writeTable } from "./support-page.ts";
import { recordedSupport, supportTable } from "./support-record.ts";

test("docs/policy.md matches the recorded support of each type", () => {
  const table = supportTable(recordedSupport());
  if (process.env.BERTH_SUPPORT === "write") writeTable(table);
  expect(tableInPage(), "write it with: npm run support-table").toBe(table);
});
