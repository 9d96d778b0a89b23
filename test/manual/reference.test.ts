/** Checks the generated parts of the manual. `npm run reference` updates them. */

import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { metricDescriptions } from "@berth/agent/api/agent-metrics";
import { requestLimits } from "@berth/agent/api/http-connection";
import { routes } from "@berth/agent/api/route-table";
import { type FindingCode, findingRules, manualSection } from "@berth/agent/status/findings/findings";
import { unpackedMax } from "@berth/host-policy/rollout/policy-bundle";
import { maxJoinRequestBytes } from "@berth/p2p/schemas/join-schema";
import { bundleCharsMax } from "@berth/p2p/schemas/policy-schema";
import { jsonDepthMax, policyLengthMax } from "@berth/policy";
import { fileSchema } from "@berth/runtime/config/config-file";
import { plainDirectory } from "@berth/runtime/config/config-sources";
import { fileLimits, formatFileSize } from "@berth/runtime/state/read-file";
import { storageBackends } from "@berth/storage";
import { expect, it } from "vitest";
import { eventMeanings } from "../../packages/agent/src/core/events/event-meanings.ts";
import { maxMessageBytes } from "../../packages/cli/src/editor/message-limit.ts";
import { xmlDepthMax, xmlLengthMax } from "../../packages/domain-xml/src/xml-tree.ts";
import { metaTags } from "../../packages/policy/src/guest-environments/meta-tags.ts";
import { commandReference } from "./command-reference.ts";
import { loggedCodes } from "./event-codes.ts";

const pathOf = (page: string) => fileURLToPath(new URL(`../../docs/${page}`, import.meta.url));
const code = (text: unknown) => `\`${text}\``;

function tableOf(titles: readonly string[], rows: readonly (readonly string[])[]): string {
  const lineOf = (cells: readonly string[]) => `| ${cells.join(" | ")} |\n`;
  return `${lineOf(titles)}|${"---|".repeat(titles.length)}\n${rows.map(lineOf).join("")}`;
}

function withTable(page: string, titles: readonly string[], rows: readonly (readonly string[])[]): string {
  const table = new RegExp(`^\\| ${titles[0]} \\|.*\\n(?:\\|.*\\n)+`, "m");
  expect(page).toMatch(table);
  return page.replace(table, () => tableOf(titles, rows));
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
  if (pattern === "^\\/.*" || pattern === plainDirectory.pattern.source) return "absolute path";
  return { string: "string", array: "list", object: "map", boolean: "true, false" }[type] ?? type;
}

it("docs/commands.md has every command with its options", async () => {
  await expect(await commandReference()).toMatchFileSnapshot(pathOf("commands.md"));
});

it("every event code that the sources log has a meaning, and no other code has", () => {
  const explained = Object.values(eventMeanings).flatMap(Object.keys).sort();
  expect(explained, "edit packages/agent/src/core/events/event-meanings.ts, and run npm run reference").toEqual(
    loggedCodes(),
  );
}, 30_000);

it("docs/events.md has every event code", async () => {
  const path = pathOf("events.md");
  const [introduction] = readFileSync(path, "utf8").split("\n## ");
  const sections = Object.entries(eventMeanings).map(([title, meanings]) => {
    const rows = Object.entries(meanings).map(([name, meaning]) => [code(name), meaning]);
    return `## ${title}\n\n${tableOf(["Code", "Meaning"], rows)}`;
  });
  await expect([introduction, ...sections].join("\n")).toMatchFileSnapshot(path);
});

it("docs/meta-tags.md has every tag", async () => {
  const path = pathOf("meta-tags.md");
  const rows = [...metaTags].map(([tag, [values, meaning]]) => [code(tag), values, meaning]);
  await expect(withTable(readFileSync(path, "utf8"), ["Tag", "Value", "Meaning"], rows)).toMatchFileSnapshot(path);
});

interface Input {
  readonly properties?: Readonly<Record<string, { readonly const?: string }>>;
  readonly required?: readonly string[];
  readonly oneOf?: readonly Input[];
}

function fieldsOf({ properties = {}, required = [], oneOf }: Input): string {
  if (oneOf !== undefined) return `\`kind\`: ${oneOf.map((one) => code(one.properties?.kind?.const)).join(", ")}`;
  return Object.keys(properties)
    .map((name) => code(required.includes(name) ? name : `${name}?`))
    .join(", ");
}

it("docs/api.md has every route", async () => {
  const path = pathOf("api.md");
  const rows = routes.flatMap(({ method, path, permission, schema, summary }) => {
    const fields = fieldsOf((schema?.toJSONSchema({ io: "input" }) ?? {}) as Input);
    return summary === undefined ? [] : [[code(`${method} ${path}`), permission, fields, summary]];
  });
  const titles = ["request", "permission", "query or body", "response"];
  await expect(withTable(readFileSync(path, "utf8"), titles, rows)).toMatchFileSnapshot(path);
});

it("docs/api.md has every limit", async () => {
  const path = pathOf("api.md");
  const { bodyBytes, headerBytes, listItems, fields, depth } = requestLimits;
  const capital = (text: string) => text.replace(/^./, (letter) => letter.toUpperCase());
  const rows = [
    ["Request body", `${formatFileSize(bodyBytes)}, ${listItems} list items, ${depth} levels`],
    ["Path, query and headers", formatFileSize(headerBytes)],
    ["Fields per object or query", String(fields)],
    ["Join request", formatFileSize(maxJoinRequestBytes)],
    ["Language server message", formatFileSize(maxMessageBytes)],
    ...Object.values(fileLimits).map(({ subject, bytes }) => [capital(subject), formatFileSize(bytes)]),
    ["One policy file", `${policyLengthMax} characters`],
    ["Pushed policy, unpacked", formatFileSize(unpackedMax)],
    ["Pushed policy, compressed", `${bundleCharsMax / 1e6} MB`],
    ["XML", `${formatFileSize(xmlLengthMax)}, ${xmlDepthMax} levels`],
    ["JSON and YAML data", `${jsonDepthMax} levels`],
  ];
  await expect(withTable(readFileSync(path, "utf8"), ["input", "limit"], rows)).toMatchFileSnapshot(path);
});

it("docs/monitoring.md has every metric", async () => {
  const path = pathOf("monitoring.md");
  const metrics = metricDescriptions().map(({ name, labelNames, type, help }) => {
    return [code(labelNames.length === 0 ? name : `${name}{${labelNames}}`), type, help];
  });
  const page = withTable(readFileSync(path, "utf8"), ["metric", "type", "meaning"], metrics);
  await expect(page).toMatchFileSnapshot(path);
});

it.each(Object.keys(findingRules))("the finding %s points to a section that explains it", (name) => {
  const [page = "", anchor] = manualSection(name).split("#");
  const sections = readFileSync(pathOf(`../${page}`), "utf8").split(/^#+ /m);
  const section = sections.find((text) => text.toLowerCase().startsWith(`${anchor}\n`));
  const explanation = section
    ?.split("\n")
    .slice(1)
    .filter((line) => !line.startsWith("> "));
  expect(explanation?.join(" ").trim().split(/\s+/).length ?? 0, `words under "### ${name}"`).toBeGreaterThan(15);
});

it("docs/troubleshooting.md has the title and level of each finding, and no other finding", async () => {
  const path = pathOf("troubleshooting.md");
  const page = readFileSync(path, "utf8").replace(/^### ([A-Z_]+)\n\n(?:> .*\n\n)?/gm, (_all, name: FindingCode) => {
    expect(Object.keys(findingRules)).toContain(name);
    return `### ${name}\n\n> ${findingRules[name].title} (${code(findingRules[name].level)})\n\n`;
  });
  await expect(page).toMatchFileSnapshot(path);
});

it("docs/configuration.md lists the accepted values of each key", async () => {
  const path = pathOf("configuration.md");
  const page = readFileSync(path, "utf8");
  const shapes = fileSchema.toJSONSchema({ io: "input" }).properties as Readonly<Record<string, Shape>>;
  // Defaults and descriptions are maintained in the page itself.
  const rows = [...page.matchAll(/^\| `(\w+)` \|(.*)\|$/gm)].map(([, key = "", rest = ""]) => {
    const cells = rest.split(/(?<!\\)\|/).map((cell) => cell.trim());
    return [code(key), cells[0] ?? "", valuesOf(shapes[key] ?? {}), ...cells.slice(-2)];
  });
  await expect(withTable(page, ["key", "variable", "values", "default", "meaning"], rows)).toMatchFileSnapshot(path);
});

it("docs/storage.md has every storage back end", async () => {
  const path = pathOf("storage.md");
  const titles = [
    "Storage",
    "Shared",
    "Locks out a second writer",
    "Writes can land late",
    "Failover tested on",
    "Notes",
  ];
  // The setups that the scenarios in test/storage cover.
  const tested: Readonly<Record<string, string>> = {
    drbd: "DRBD 8.4",
    lvm: "iSCSI (LIO), with reservations",
    "network-fs": "FUSE only",
    nfs3: "Linux 6.1",
    nfs4: "Linux 6.1",
    rbd: "Ceph 16, one OSD",
  };
  const rows = storageBackends.map(({ name, title, shared, locksReachPeers, writesOutliveQemu, notes }) => {
    const hazards = [locksReachPeers ? "Yes" : "No", writesOutliveQemu ? "**Yes**" : "No"];
    return [title, ...(shared ? ["Yes", ...hazards] : ["No", "-", "-"]), tested[name] ?? "-", notes];
  });
  await expect(withTable(readFileSync(path, "utf8"), titles, rows)).toMatchFileSnapshot(path);
});
