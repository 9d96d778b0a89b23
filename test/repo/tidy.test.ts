import { readFileSync } from "node:fs";
import { basename } from "node:path";
import { fileURLToPath } from "node:url";
import { describe, expect, it } from "vitest";
import * as conduct from "./tidy/conduct.ts";
import * as imports from "./tidy/imports.ts";
import { checkLinks, checkNamedSources, checkPackagedLinks } from "./tidy/links.ts";
import { checkPurity, purePackages } from "./tidy/purity.ts";
import { type Finding, listFiles, readSources } from "./tidy/source-file.ts";

const root = fileURLToPath(new URL("../..", import.meta.url));
const files = readSources(root);
const paths = listFiles(root);

function readJson<T>(path: string): T {
  return JSON.parse(readFileSync(`${root}/${path}`, "utf8")) as T;
}

const rootManifest = readJson<imports.Manifest & { readonly files: readonly string[]; readonly version: string }>(
  "package.json",
);
const manifests = new Map(
  Object.keys(imports.layers).map((name) => [name, readJson<imports.Manifest>(`packages/${name}/package.json`)]),
);

function report(findings: readonly Finding[]): string[] {
  return findings.map(({ at, problem, remedy }) => `${at} ${problem}: ${remedy}`);
}

describe("the repository", () => {
  it.each<[string, () => Finding[]]>([
    ["packages import only from lower layers", () => imports.checkDirection(files)],
    ["directories of the agent import only from lower layers", () => imports.checkLayers("agent", files)],
    ["directories of claims import from no higher layer", () => imports.checkLayers("claims", files)],
    ["every export that a package lists exists", () => imports.checkExports(manifests, paths)],
    ["packages declare dependencies only on lower layers", () => imports.checkManifests(manifests)],
    ["imported packages are declared", () => imports.checkDeclared(files, manifests, rootManifest)],
    ["no files import each other in a cycle", () => imports.checkCycles(files, manifests)],
    ["pure packages have no clock, randomness or I/O", () => checkPurity(files)],
    ["errors in packages carry a code", () => conduct.checkErrors(files)],
    ["file reads have a size limit", () => conduct.checkUnboundedReads(files)],
    ["tests wait for conditions instead of sleeping", () => conduct.checkSleeps(files)],
    ["no test is disabled", () => conduct.checkSkips(files)],
    ["no code for an earlier release is overdue", () => conduct.checkOverdue(files, rootManifest.version)],
    ["links and referenced pages exist", () => checkLinks(readTexts(), paths)],
    ["packaged pages link only to packaged files", () => checkPackagedLinks(readTexts(), rootManifest.files)],
    ["source files that pages name exist", () => checkNamedSources(readTexts(), paths)],
  ])("%s", (_title, check) => {
    expect(report(check())).toEqual([]);
  });

  it("compiles the pure packages without Node or DOM types", () => {
    for (const name of purePackages) {
      const { compilerOptions } = readJson<{ compilerOptions?: object }>(`packages/${name}/tsconfig.json`);
      expect(compilerOptions, `packages/${name}/tsconfig.json`).toMatchObject({ lib: ["es2024"], types: [] });
    }
  });

  it("documents the files that set each phase of a guest", () => {
    const rows =
      readFileSync(`${root}/packages/claims/README.md`, "utf8").split("## A guest's phases")[1]?.split("\n## ")[0] ??
      "";
    const documented = [...rows.matchAll(/^\| `(\w+)` .*\| (.*) \|$/gm)].flatMap(([, phase, names = ""]) =>
      names.split(", ").map((name) => `${phase} ${name}`),
    );
    const actual = files
      .filter(({ path }) => path.startsWith("packages/claims/src/"))
      .flatMap(({ path, text }) =>
        [...text.matchAll(/(?<=setPhase\(\s*g,[^,]*)"(\w+)"/g)].map(
          ([, phase]) => `${phase} \`${basename(path, ".ts")}\``,
        ),
      );
    expect(new Set(documented)).toEqual(new Set(actual));
  });

  it("documents the directories of the agent in the order of their layers", () => {
    const [table = ""] = readFileSync(`${root}/packages/agent/README.md`, "utf8").split("\n## ");
    expect([...table.matchAll(/^\| `([\w-]+)` \|/gm)].map(([, directory]) => directory)).toEqual(imports.agentLayers);
  });

  it("assigns every package to a layer", () => {
    const found = new Set(paths.flatMap((path) => /^packages\/([^/]+)\/package\.json$/.exec(path)?.[1] ?? []));
    expect([...found].sort()).toEqual(Object.keys(imports.layers).sort());
  });
});

function readTexts(): { path: string; text: string }[] {
  return paths
    .filter((path) => /\.(ts|js|md|json|ya?ml|sh|cf|py|service)$/.test(path) && path !== "package-lock.json")
    .map((path) => ({ path, text: readFileSync(`${root}/${path}`, "utf8") }));
}
