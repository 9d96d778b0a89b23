/** The committed counts. `npm run counts` rewrites the table, so that a change of any count shows in a diff. */
import { readFileSync, writeFileSync } from "node:fs";
import { expect } from "vitest";

const path = new URL("./counts.tsv", import.meta.url);

const isUpdate = process.env.BERTH_COUNTS === "write";

export type Counts = Readonly<Record<string, number>>;

function readTable() {
  const [head, ...lines] = readFileSync(path, "utf8").trimEnd().split("\n");
  const rows = lines.map((line) => {
    const [name = "", count, percent] = line.split("\t");
    return { name, count: Number(count), percent: Number(percent) };
  });
  return { head, rows };
}

/** Describes the counts that are higher than the table allows. */
export function rises(counts: Counts): readonly string[] {
  const { rows } = readTable();
  return Object.entries(counts).flatMap(([name, seen]) => {
    const row = rows.find((each) => each.name === name);
    if (row === undefined) return `${name}: test/cost/counts.tsv has no such row`;
    return seen <= row.count * (1 + row.percent / 100) ? [] : `${name}: ${seen} instead of ${row.count}`;
  });
}

export function checkCounts(counts: Counts): void {
  if (isUpdate) {
    const { head, rows } = readTable();
    const lines = rows.map(({ name, count, percent }) => [name, counts[name] ?? count, percent].join("\t"));
    writeFileSync(path, `${[head, ...lines].join("\n")}\n`);
  }
  expect(rises(counts), "if the rise is intended, run `npm run counts` and commit the table").toEqual([]);
}
