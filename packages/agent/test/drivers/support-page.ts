import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

const page = join(import.meta.dirname, "../../../../docs/policy.md");
const markers = /(<!-- types: written by npm run support-table -->\n)(.*?)(\n<!-- end of types -->)/s;

export function tableInPage(): string | undefined {
  return markers.exec(readFileSync(page, "utf8"))?.[2];
}

export function writeTable(table: string): void {
  writeFileSync(
    page,
    readFileSync(page, "utf8").replace(markers, (_all, start, _old, end) => start + table + end),
  );
}
