import { describe, expect, it } from "vitest";
import { checkErrors, checkOverdue, checkSkips, checkSleeps } from "./conduct.ts";
import {
  checkCycles,
  checkDeclared,
  checkDirection,
  checkExports,
  checkLayers,
  checkManifests,
  type Manifest,
} from "./imports.ts";
import { checkLinks, checkNamedSources, checkPackagedLinks } from "./links.ts";
import { checkPurity } from "./purity.ts";
import { type Finding, type SourceFile, sourceFile } from "./source-file.ts";

const manifests = new Map<string, Manifest>(
  ["model", "policy", "agent"].map((name) => [
    name,
    { name: `@berth/${name}`, exports: { ".": "./src/index.ts", "./*": "./src/*.ts" }, dependencies: { yaml: "1" } },
  ]),
);
const root: Manifest = { name: "berth", devDependencies: { vitest: "1" } };

function problems(check: (files: SourceFile[]) => Finding[], path: string, text: string): string[] {
  return check([sourceFile(path, text)]).map(({ problem }) => problem);
}

const pure = "packages/policy/src/a.ts";
const core = "packages/agent/src/core/a.ts";

const checkAgentLayers = checkLayers.bind(undefined, "agent");
const checkClaimsLayers = checkLayers.bind(undefined, "claims");

describe("tidy rules on violating code", () => {
  it.each<[string, (files: SourceFile[]) => Finding[], string, string, string]>([
    ["an import from a higher layer", checkDirection, pure, 'import "@berth/agent";', "policy imports agent"],
    [
      "a type import from a higher layer",
      checkDirection,
      pure,
      'type A = import("@berth/agent").A;',
      "policy imports agent",
    ],
    [
      "an import() from a higher layer",
      checkDirection,
      pure,
      'await import("@berth/agent/x");',
      "policy imports agent",
    ],
    [
      "a re-export from a higher layer",
      checkDirection,
      pure,
      'export * from "node-libvirt";',
      "policy imports node-libvirt",
    ],
    [
      "a relative import that leaves the package",
      checkDirection,
      pure,
      'import "../../model/src/a.ts";',
      "../../model/src/a.ts leaves",
    ],
    ["an import from a higher layer of the agent", checkAgentLayers, core, 'import "../api/a.ts";', "core imports api"],
    [
      "an import from a higher layer of claims",
      checkClaimsLayers,
      "packages/claims/src/voter/a.ts",
      'import "../guests/a.ts";',
      "voter imports guests",
    ],
    ["a loose file in claims", checkClaimsLayers, "packages/claims/src/a.ts", "", "a.ts is in no layer"],
    ["a directory in no layer", checkAgentLayers, "packages/agent/src/new/a.ts", "", "new is in no layer"],
    ["an undeclared package", (files) => checkDeclared(files, manifests, root), pure, 'import "zod";', "zod is not"],
    ["a clock", checkPurity, pure, "const now = Date.now();", "Date in"],
    ["chance", checkPurity, pure, "const x = Math.random();", "Math.random in"],
    ["a timer", checkPurity, pure, "setTimeout(() => {}, 1);", "setTimeout in"],
    ["the process global", checkPurity, pure, "const { env } = process;", "process in"],
    ["printing", checkPurity, pure, 'console.log("x");', "console in"],
    ["an import of a Node module", checkPurity, pure, 'import type { Stats } from "node:fs";', "imports node:fs"],
    ["a global in a shorthand property", checkPurity, pure, "export const a = { process };", "process in"],
    ["a bare error", checkErrors, pure, 'throw new Error("x");', "a bare Error"],
    ["a thrown string", checkErrors, pure, 'throw "x";', "a thrown text"],
    [
      "a sleep",
      checkSleeps,
      "test/a.test.ts",
      "await new Promise((done) => setTimeout(done, 5));",
      "a test that sleeps",
    ],
    ["a call of sleep()", checkSleeps, "packages/a/test/a.test.ts", "await sleep(5);", "a test that sleeps"],
    [
      "a sleep in a block body",
      checkSleeps,
      "test/a.ts",
      "new Promise((r) => { setTimeout(r, 5); });",
      "a test that sleeps",
    ],
    ["a skipped test", checkSkips, "test/a.test.ts", 'it.skip("x", () => {});', "a test with .skip"],
    ["a test marked .only", checkSkips, "test/a.test.ts", 'test.only("x", () => {});', "a test with .only"],
  ])("report %s", (_what, check, path, text, problem) => {
    const found = problems(check, path, text);
    expect(found).toHaveLength(1);
    expect(found[0]).toContain(problem);
  });

  it("report an import cycle that includes type imports, package names and relative paths", () => {
    const cycle = [
      sourceFile("packages/model/src/index.ts", 'export * from "./a.ts";'),
      sourceFile("packages/model/src/a.ts", 'import type { B } from "../../policy/src/b.ts";'),
      sourceFile("packages/policy/src/b.ts", 'import type { A } from "@berth/model";'),
    ];
    expect(checkCycles(cycle, manifests).map(({ problem }) => problem)).toEqual([
      "import cycle packages/model/src/index.ts -> packages/model/src/a.ts -> packages/policy/src/b.ts -> packages/model/src/index.ts",
    ]);
  });

  it("report a cycle through a subpath of a package", () => {
    const cycle = [
      sourceFile("packages/agent/src/a.ts", 'import "@berth/policy/b";'),
      sourceFile("packages/policy/src/b.ts", 'await import("@berth/agent/a");'),
    ];
    expect(checkCycles(cycle, manifests)).toHaveLength(1);
  });

  it("report a declared dependency on a higher layer", () => {
    const upward = new Map<string, Manifest>([
      ["policy", { name: "@berth/policy", dependencies: { "@berth/agent": "1" } }],
    ]);
    expect(checkManifests(upward).map(({ problem }) => problem)).toEqual(["policy depends on agent"]);
  });

  it("report a wildcard export of the agent, and an export of a missing file", () => {
    const found = checkExports(manifests, ["packages/agent/src/index.ts", "packages/model/src/index.ts"]);
    expect(found.map(({ at, problem }) => `${at} ${problem}`)).toEqual([
      "packages/policy/package.json:1 . exports ./src/index.ts, which does not exist",
      "packages/agent/package.json:1 agent exports ./*",
    ]);
  });

  it.each([
    ["docs/a.md", "see [b](b.md)", "docs/b.md is not there"],
    ["docs/a.md", "see [how](#how-it-ends)", "docs/a.md has no heading #how-it-ends"],
    ["packages/cli/src/a.ts", `// why: ${"docs"}/b.md`, "docs/b.md is not there"],
  ])("report a dead link in %s: %s", (path, text, problem) => {
    expect(checkLinks([{ path, text }], ["docs/a.md"])).toMatchObject([{ at: `${path}:1`, problem }]);
  });

  it("report a link from a packaged page to a file that the package lacks", () => {
    const text = "![a](a.png), [the notes](../packages/cli/README.md), [the code](../packages/cli/src/a.ts)";
    const pages = [
      { path: "docs/a.md", text },
      { path: "test/a.md", text },
    ];
    expect(checkPackagedLinks(pages, ["docs", "packages/*/README.md"])).toMatchObject([
      { at: "docs/a.md:1", problem: "the installed manual lacks packages/cli/src/a.ts" },
    ]);
  });

  it("report a source file that a page names, but that does not exist", () => {
    const page = { path: "packages/cli/README.md", text: "`src/a.ts`, `packages/cli/src/a.ts` and `src/b.ts`" };
    expect(checkNamedSources([page], ["packages/cli/src/a.ts"])).toMatchObject([{ problem: "src/b.ts is not there" }]);
  });

  it("give a remedy for every finding", () => {
    const findings = checkPurity([sourceFile(pure, "process.exit(); setInterval(f, 1); new Date();")]);
    expect(findings).toHaveLength(3);
    for (const { remedy } of findings) expect(remedy.length).toBeGreaterThan(10);
  });
});

describe("tidy rules on conforming code", () => {
  it.each<[string, (files: SourceFile[]) => Finding[], string, string]>([
    ["an import from a lower layer", checkDirection, pure, 'import type { Outcome } from "@berth/model";'],
    [
      "a test that uses the shared support",
      checkDirection,
      "packages/agent/test/a.test.ts",
      'import "../../../test/support/b.ts";',
    ],
    [
      "vitest in a test",
      (files) => checkDeclared(files, manifests, root),
      "packages/agent/test/a.ts",
      'import "vitest";',
    ],
    ["a field called process", checkPurity, pure, "export const a = { process: 1 }; a.process;"],
    ["a local function called process", checkPurity, pure, "function process() {} process();"],
    ["a clock in the agent", checkPurity, "packages/agent/src/a.ts", "Date.now();"],
    ["an error with a code", checkErrors, pure, 'throw new AgentError("X", "y");'],
    ["a bare error in a test", checkErrors, "test/a.ts", 'throw new Error("x");'],
    [
      "a sleep in a polling loop",
      checkSleeps,
      "test/a.ts",
      "while (!ready()) await new Promise((done) => setTimeout(done, 5));",
    ],
    [
      "a timeout that rejects",
      checkSleeps,
      "test/a.ts",
      "new Promise((_, reject) => setTimeout(() => reject(late), 5));",
    ],
    [
      "an import from a lower layer of the agent",
      checkAgentLayers,
      "packages/agent/src/api/a.ts",
      'import "../core/a.ts";',
    ],
    ["a conditional test", checkSkips, "test/a.test.ts", 'describe.skipIf(!ready)("x", () => {});'],
    ["a table of tests", checkSkips, "test/a.test.ts", 'it.each([1])("x", () => {});'],
  ])("accept %s", (_what, check, path, text) => {
    expect(problems(check, path, text)).toEqual([]);
  });
});

it.each([
  ["0.9.0", 0],
  ["0.10.0", 1],
  ["1.0.0", 1],
])("in release %s, code that is needed until 0.10.0 has %i findings", (version, count) => {
  const marked = `// ${"@"}until 0.10.0`;
  expect(problems((files) => checkOverdue(files, version), core, marked)).toHaveLength(count);
});
