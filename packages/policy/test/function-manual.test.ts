import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { functionDoc } from "../src/functions/function-docs.ts";
import { functionGroups } from "../src/functions/function-table.ts";
import type { PolicyFunction } from "../src/functions/function-types.ts";

const page = fileURLToPath(new URL("../../../docs/functions.md", import.meta.url));

const opening = `# Functions of policy

All of CFEngine 3.21, with the results that cf-agent gives. \`npx vitest run packages/policy/test/function-manual.test.ts -u\` writes this
page from the table in \`packages/policy/src/functions\`. What stands in brackets may be left out; \`...\` may be repeated. A list or
container is given by name, as \`@(name)\` or as JSON.

- Commands run only with \`allow_execresult\` in the configuration, for 10 s at most, and once in each evaluation.
- \`readtcp\` and \`selectservers\` connect only with \`allow_network\`, under the same limits.
- Addresses and host names come from \`/etc/hosts\`: the resolver could keep a pass waiting.
- \`readcsv\` takes any line end, where cf-agent wants those of DOS. YAML's aliases are followed.
- \`shuffle\` and \`randomint\` choose otherwise than cf-agent does.
`;

function signature([name, { parameters, optional = 0, variadic }]: [string, PolicyFunction]): string {
  const least = parameters.length - optional;
  const shown = parameters.map((parameter, index) => (index < least ? parameter.name : `[${parameter.name}]`));
  return `\`${name}(${[...shown, ...(variadic === true ? ["..."] : [])].join(", ")})\``;
}

const results: Readonly<Record<string, string>> = { class: "class", any: "as its arguments", range: "range" };

test("the manual lists every function as the table has it", async () => {
  const groups = Object.entries(functionGroups).map(([subject, family]) => {
    const isAbsent = Object.values(family).every(({ absent }) => absent !== undefined);
    const rows = Object.entries(family)
      .sort(([left], [right]) => (left < right ? -1 : 1))
      .map((row) => {
        const result = row[1].absent ?? results[row[1].returns] ?? row[1].returns;
        return `| ${signature(row)} | ${result} | ${functionDoc(row[0])} |`;
      });
    const heading = `## ${subject.charAt(0).toUpperCase()}${subject.slice(1)}`;
    return [heading, "", `| function | ${isAbsent ? "why" : "gives"} | what |`, "|---|---|---|", ...rows, ""].join(
      "\n",
    );
  });
  await expect([opening, ...groups].join("\n")).toMatchFileSnapshot(page);
});
