/** The table of types in docs/policy.md, between two marks. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

const page = join(import.meta.dirname, "../../../../docs/policy.md");
const marks = /(<!-- types: written by npm run support-table -->\n)(.*?)(\n<!-- end of types -->)/s;

/** The table as the page has it. */
export function tableInPage(): string | undefined {
  return marks.exec(readFileSync(page, "utf8"))?.[2];
}

/** Puts a table into the page. */
export function writeTable(table: string): void {
  writeFileSync(
    page,
    readFileSync(page, "utf8").replace(marks, (_all, start, _old, end) => start + table + end),
  );
}
