import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { functionDoc } from "../../src/functions/function-docs.ts";
import { functionGroups } from "../../src/functions/function-table.ts";
import type { PolicyFunction } from "../../src/functions/function-types.ts";
import { systemVariableTable } from "../../src/hard-classes/system-variable-rows.ts";

const page = (name: string) => fileURLToPath(new URL(`../../../../docs/${name}.md`, import.meta.url));

const opening = `# Functions

Berth implements the functions of CFEngine 3.21 with cf-agent's results, except those listed with a reason for their absence.
\`npm run reference\` generates this page. Arguments in brackets are optional; \`...\` repeats. Pass a list or container by name, as \`@(name)\` or as JSON.

- Commands run only with \`allow_execresult\` in the configuration, for at most 10 s, once per evaluation.
- \`readtcp\` and \`selectservers\` connect only with \`allow_network\`, under the same limits.
- Addresses and host names come from \`/etc/hosts\`, because a resolver could block convergence.
- \`readcsv\` accepts any line ending, where cf-agent requires CRLF, and drops blank last rows. YAML aliases are followed.
- \`shuffle\` and \`randomint\` give other values than cf-agent.
`;

function byReason(title: string, absent: readonly (readonly [name: string, reason: string])[]): string[] {
  const rows = [...Map.groupBy(absent, ([, reason]) => reason)].map(
    ([reason, same]) => `| ${same.map(([name]) => `\`${name}\``).join(", ")} | ${reason} |`,
  );
  return [`| ${title} | reason |`, "|---|---|", ...rows];
}

function variableSections(): string {
  const entries = [...systemVariableTable].sort(([left], [right]) => (left < right ? -1 : 1));
  return [
    "# Host variables",
    "",
    "Policy reads them as `$(sys.fqhost)`, or with a key as `$(sys.ipv4[eth0])`. `npm run reference` generates this page.",
    "",
    "| variable | type | value |",
    "|---|---|---|",
    ...entries.flatMap(([name, row]) => ("absent" in row ? [] : [`| \`${name}\` | ${row.type} | ${row.doc} |`])),
    "",
    "## Undefined variables",
    "",
    ...byReason(
      "variables",
      entries.flatMap(([name, row]) => ("absent" in row ? [[name, row.absent] as const] : [])),
    ),
    "",
  ].join("\n");
}

function signature([name, { parameters, optional = 0, variadic }]: [string, PolicyFunction]): string {
  const requiredCount = parameters.length - optional;
  const shown = parameters.map((parameter, index) => (index < requiredCount ? parameter.name : `[${parameter.name}]`));
  return `\`${name}(${[...shown, ...(variadic === true ? ["..."] : [])].join(", ")})\``;
}

const results: Readonly<Record<string, string>> = { class: "class", any: "any", range: "range" };

test("the manual's function and host variable pages match the tables in the code", async () => {
  const groups = Object.entries(functionGroups).map(([subject, family]) => {
    const entries = Object.entries(family).sort(([left], [right]) => (left < right ? -1 : 1));
    const absent = entries.flatMap(([name, row]) => (row.absent === undefined ? [] : [[name, row.absent] as const]));
    const rows = entries.map(
      (row) => `| ${signature(row)} | ${results[row[1].returns] ?? row[1].returns} | ${functionDoc(row[0])} |`,
    );
    const table =
      absent.length > 0
        ? byReason("functions", absent)
        : ["| function | returns | meaning |", "|---|---|---|", ...rows];
    return [`## ${subject.charAt(0).toUpperCase()}${subject.slice(1)}`, "", ...table, ""].join("\n");
  });
  await expect([opening, ...groups].join("\n")).toMatchFileSnapshot(page("functions"));
  await expect(variableSections()).toMatchFileSnapshot(page("variables"));
});
