/** The parts of the manual that are made of the code. Where one of these fails, `npm run reference` writes it anew. */
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { metricDescriptions } from "@berth/agent/api/agent-metrics";
import { findingRules } from "@berth/agent/api/findings/findings";
import { fileSchema } from "@berth/runtime/config/config-file";
import { expect, it } from "vitest";
import { commandReference } from "./command-reference.ts";

const pathOf = (page: string) => fileURLToPath(new URL(`../../docs/${page}`, import.meta.url));
const code = (text: unknown) => `\`${text}\``;

/** The page with another table in the place of the one that has the same first title. */
function withTable(page: string, titles: readonly string[], rows: readonly (readonly string[])[]): string {
  const lineOf = (cells: readonly string[]) => `| ${cells.join(" | ")} |\n`;
  const table = new RegExp(`^\\| ${titles[0]} \\|.*\\n(?:\\|.*\\n)+`, "m");
  expect(page).toMatch(table);
  return page.replace(table, () => `${lineOf(titles)}|${"---|".repeat(titles.length)}\n${rows.map(lineOf).join("")}`);
}

interface Shape {
  readonly type?: string;
  readonly enum?: readonly unknown[];
  readonly pattern?: string;
  readonly minimum?: number;
  readonly maximum?: number;
}

function valuesOf({ type = "", enum: words, pattern, minimum, maximum }: Shape): string {
  if (words !== undefined) return words.map(code).join(", ");
  if (maximum !== undefined) return `${minimum ?? "above 0,"} to ${maximum}`;
  if (pattern === "^\\/.*") return "absolute path";
  return { string: "text", array: "list", object: "map", boolean: "true, false" }[type] ?? type;
}

it("docs/commands.md has every command with its options", async () => {
  await expect(await commandReference()).toMatchFileSnapshot(pathOf("commands.md"));
});

it("docs/monitoring.md has every finding and every metric", async () => {
  const path = pathOf("monitoring.md");
  const findings = Object.entries(findingRules).map(([name, rule]) => [
    code(name),
    rule.level,
    rule.title,
    rule.whatToDo.replace(/<\w+>/g, code),
  ]);
  const metrics = metricDescriptions().map(({ name, labelNames, type, help }) => {
    return [code(labelNames.length === 0 ? name : `${name}{${labelNames}}`), type, help];
  });
  const page = withTable(readFileSync(path, "utf8"), ["code", "level", "what it is", "what to do"], findings);
  await expect(withTable(page, ["metric", "type", "meaning"], metrics)).toMatchFileSnapshot(path);
});

it("docs/configuration.md says of each key which values it takes", async () => {
  const path = pathOf("configuration.md");
  const page = readFileSync(path, "utf8");
  const shapes = fileSchema.toJSONSchema({ io: "input" }).properties as Readonly<Record<string, Shape>>;
  // Default and meaning are written in the page.
  const rows = [...page.matchAll(/^\| `(\w+)` \|(.*)\|$/gm)].map(([, key = "", rest = ""]) => {
    const cells = rest.split(/(?<!\\)\|/).map((cell) => cell.trim());
    return [code(key), cells[0] ?? "", valuesOf(shapes[key] ?? {}), ...cells.slice(-2)];
  });
  await expect(withTable(page, ["key", "variable", "takes", "default", "what it says"], rows)).toMatchFileSnapshot(
    path,
  );
});
