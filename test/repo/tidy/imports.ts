import { dirname, join, normalize } from "node:path/posix";
import { type Finding, findingAt, isNode, type SourceFile, type SyntaxNode, walk } from "./source-file.ts";

/** The workspaces that each package may import. It matches the table in docs/internals/architecture.md. */
export const layers: Readonly<Record<string, readonly string[]>> = {
  model: [],
  policy: ["model"],
  "domain-xml": ["model"],
  claims: [],
  planner: ["model", "domain-xml"],
  records: ["model", "domain-xml", "claims"],
  "node-libvirt": [],
  runtime: ["model", "domain-xml", "claims"],
  storage: ["model", "domain-xml", "claims", "records", "runtime"],
  drivers: ["model", "domain-xml", "claims", "planner", "node-libvirt", "runtime", "storage"],
  p2p: ["model", "claims", "records", "runtime"],
  "dead-man": ["claims", "node-libvirt", "runtime", "drivers", "p2p"],
  fleet: ["model", "policy", "claims", "records", "runtime", "p2p", "dead-man"],
  "host-policy": [
    "model",
    "policy",
    "domain-xml",
    "claims",
    "planner",
    "records",
    "runtime",
    "storage",
    "drivers",
    "p2p",
    "fleet",
  ],
  agent: [
    "model",
    "policy",
    "domain-xml",
    "claims",
    "planner",
    "records",
    "node-libvirt",
    "runtime",
    "storage",
    "drivers",
    "p2p",
    "dead-man",
    "fleet",
    "host-policy",
  ],
  sandbox: ["claims", "runtime", "drivers", "fleet", "agent"],
  cockpit: ["agent"],
  cli: [
    "model",
    "policy",
    "domain-xml",
    "claims",
    "planner",
    "runtime",
    "storage",
    "p2p",
    "dead-man",
    "fleet",
    "host-policy",
    "agent",
    "sandbox",
  ],
  sim: ["model", "domain-xml", "claims", "records", "runtime", "p2p", "fleet", "agent"],
};

/** The directories of `packages/agent/src` in dependency order. Each imports only from those before it. */
export const agentLayers: readonly string[] = [
  "core",
  "membership",
  "settings",
  "rollout",
  "guests",
  "storage",
  "pools",
  "readiness",
  "migration",
  "converge",
  "status",
  "load",
  "notify",
  "operations",
  "commands",
  "jobs",
  "api",
  "handover",
  "doctor",
  "daemon",
];

/** The layers of `packages/claims/src`, lowest first. The directories of one layer may import each other. */
const claimsLayers: readonly (readonly string[])[] = [
  ["base", "formats", "rules", "placement"],
  ["voter", "holder", "claimant", "voter-set", "lease-extender", "hold", "gossip", "dead-man"],
  ["guests", "move", "shutdown", "collection"],
  ["host", "loop"],
  ["index.ts", "testing.ts"],
];

/** The engine runs the commands' tasks, and the commands use its schemas and its edits of policy. */
const jobLayer = ["commands", "jobs"];

const directoryLayers = {
  agent: agentLayers.map((directory) => (jobLayer.includes(directory) ? jobLayer : [directory])),
  claims: claimsLayers,
};

const againstLayers = "move the shared code to a lower layer, or emit an event that the higher layer subscribes to";

export function checkLayers(name: keyof typeof directoryLayers, files: readonly SourceFile[]): Finding[] {
  const directoryOf = (path: string) => new RegExp(`^packages/${name}/src/([^/]+)`).exec(path)?.[1];
  const layerOf = (directory: string) => directoryLayers[name].findIndex((layer) => layer.includes(directory));
  return files.flatMap((file) => {
    const own = directoryOf(file.path);
    if (own === undefined) return [];
    if (layerOf(own) < 0) {
      return [findingAt(file, 0, `${own} is in no layer`, `add it to ${name}Layers in test/repo/tidy/imports.ts`)];
    }
    return importsOf(file).flatMap(({ target, offset }) => {
      const other = target.startsWith(".") ? directoryOf(normalize(join(dirname(file.path), target))) : undefined;
      if (other === undefined || layerOf(other) <= layerOf(own)) return [];
      return [findingAt(file, offset, `${own} imports ${other}, which is not in a lower layer`, againstLayers)];
    });
  });
}

/** Workspaces that must list each exported module in `exports`. */
const explicitExports = [
  "runtime",
  "storage",
  "drivers",
  "p2p",
  "dead-man",
  "fleet",
  "host-policy",
  "agent",
  "sandbox",
];

export function checkExports(manifests: ReadonlyMap<string, Manifest>, paths: readonly string[]): Finding[] {
  return [...manifests].flatMap(([own, manifest]) =>
    Object.entries(manifest.exports ?? {}).flatMap(([subpath, target]) => {
      const at = `packages/${own}/package.json:1`;
      if (subpath.includes("*")) {
        const remedy = "list each module that other packages may import";
        return explicitExports.includes(own) ? [{ at, problem: `${own} exports ${subpath}`, remedy }] : [];
      }
      if (paths.includes(join("packages", own, target))) return [];
      return [{ at, problem: `${subpath} exports ${target}, which does not exist`, remedy: "correct or remove it" }];
    }),
  );
}

export interface Manifest {
  readonly name: string;
  readonly exports?: Readonly<Record<string, string>>;
  readonly dependencies?: Readonly<Record<string, string>>;
  readonly optionalDependencies?: Readonly<Record<string, string>>;
  readonly devDependencies?: Readonly<Record<string, string>>;
}

export interface Import {
  readonly target: string;
  readonly offset: number;
}

/** Several checks need the imports, and walking every syntax tree takes seconds. */
const importsByFile = new WeakMap<SourceFile, readonly Import[]>();

export function importsOf(file: SourceFile): readonly Import[] {
  const known = importsByFile.get(file);
  if (known !== undefined) return known;
  const found: Import[] = [];
  importsByFile.set(file, found);
  walk(file.ast, (node) => {
    if (!importing.has(node.type)) return;
    const source = node.source as SyntaxNode | null;
    if (isNode(source) && typeof source.value === "string") found.push({ target: source.value, offset: node.start });
  });
  return found;
}

const importing = new Set([
  "ImportDeclaration",
  "ExportNamedDeclaration",
  "ExportAllDeclaration",
  "ImportExpression",
  "TSImportType",
]);

export function packageOf(path: string): string | undefined {
  return /^packages\/([^/]+)\//.exec(path)?.[1];
}

function workspaceOf(target: string): string | undefined {
  const name = /^@berth\/([^/]+)/.exec(target)?.[1] ?? /^(node-libvirt)(\/|$)/.exec(target)?.[1];
  return name !== undefined && name in layers ? name : undefined;
}

/** Finds imports that violate the layering, either by package name or by a relative path that leaves the package. */
export function checkDirection(files: readonly SourceFile[]): Finding[] {
  return files.flatMap((file) => {
    const own = packageOf(file.path);
    if (own === undefined) return [];
    const allowed = [own, ...(layers[own] ?? [])];
    return importsOf(file).flatMap(({ target, offset }) => {
      if (target.startsWith(".")) return checkRelative(file, own, target, offset);
      const name = workspaceOf(target);
      if (name === undefined || allowed.includes(name)) return [];
      return [
        findingAt(
          file,
          offset,
          `${own} imports ${name}`,
          `${own} may import ${allowed.slice(1).join(", ") || "no other workspace"}: ${againstLayers}; ` +
            `to change the layers, edit test/repo/tidy/imports.ts and docs/internals/architecture.md`,
        ),
      ];
    });
  });
}

function checkRelative(file: SourceFile, own: string, target: string, offset: number): Finding[] {
  const path = normalize(join(dirname(file.path), target));
  if (path.startsWith(`packages/${own}/`)) return [];
  const isTest = file.path.startsWith(`packages/${own}/test/`);
  if (isTest && path.startsWith("test/")) return [];
  return [findingAt(file, offset, `${target} leaves its package`, "import the other package by its name, @berth/...")];
}

export function checkManifests(manifests: ReadonlyMap<string, Manifest>): Finding[] {
  return [...manifests].flatMap(([own, manifest]) =>
    Object.keys({ ...manifest.dependencies, ...manifest.devDependencies }).flatMap((dependency) => {
      const name = workspaceOf(dependency);
      if (name === undefined || (layers[own] ?? []).includes(name)) return [];
      return [
        {
          at: `packages/${own}/package.json:1`,
          problem: `${own} depends on ${name}`,
          remedy: `take ${dependency} out: ${own} may depend on ${(layers[own] ?? []).join(", ") || "no other workspace"}`,
        },
      ];
    }),
  );
}

/** Finds imported packages that the file's package.json does not declare. Tests may also use the root's. */
export function checkDeclared(
  files: readonly SourceFile[],
  manifests: ReadonlyMap<string, Manifest>,
  root: Manifest,
): Finding[] {
  return files.flatMap((file) => {
    const own = packageOf(file.path);
    const manifest = own === undefined ? root : manifests.get(own);
    // Tests and build scripts may use the root's devDependencies.
    const inSource = own !== undefined && /^packages\/[^/]+\/(src|bin)\//.test(file.path);
    const declared = new Set([
      manifest?.name,
      ...Object.keys({ ...manifest?.dependencies, ...manifest?.optionalDependencies }),
      ...Object.keys(manifest?.devDependencies ?? {}),
      ...(inSource ? [] : Object.keys(root.devDependencies ?? {})),
      // Shared test support may use the libraries of the packages that it drives.
      ...(own === undefined ? [...manifests.values()].flatMap((each) => Object.keys(each.dependencies ?? {})) : []),
    ]);
    return importsOf(file).flatMap(({ target, offset }) => {
      if (target.startsWith(".") || target.startsWith("node:")) return [];
      if (!inSource && workspaceOf(target) !== undefined) return [];
      const name = target.split("/", target.startsWith("@") ? 2 : 1).join("/");
      if (declared.has(name)) return [];
      const where = own === undefined ? "package.json" : `packages/${own}/package.json`;
      return [findingAt(file, offset, `${name} is not declared`, `add ${name} to the dependencies in ${where}`)];
    });
  });
}

export function checkCycles(files: readonly SourceFile[], manifests: ReadonlyMap<string, Manifest>): Finding[] {
  const graph = new Map(files.map((file) => [file.path, targetsOf(file, manifests)]));
  return cycles(graph).map((cycle) => ({
    at: `${cycle[0]}:1`,
    problem: `import cycle ${[...cycle, cycle[0]].join(" -> ")}`,
    remedy: "move the shared code into a third file, or replace one direction by an event",
  }));
}

function targetsOf(file: SourceFile, manifests: ReadonlyMap<string, Manifest>): string[] {
  return importsOf(file).flatMap(({ target }) => {
    if (target.startsWith(".")) return [normalize(join(dirname(file.path), target))];
    const name = workspaceOf(target);
    const exported = name === undefined ? undefined : exportedPath(target, manifests.get(name));
    return exported === undefined ? [] : [normalize(`packages/${name}/${exported}`)];
  });
}

function exportedPath(target: string, manifest: Manifest | undefined): string | undefined {
  if (manifest?.exports === undefined) return undefined;
  const key = `.${target.slice(manifest.name.length)}`;
  return manifest.exports[key] ?? manifest.exports["./*"]?.replace("*", key.slice(2));
}

/** Returns a shortest cycle through each file that is part of one, without duplicates. */
function cycles(graph: ReadonlyMap<string, readonly string[]>): string[][] {
  const reported = new Set<string>();
  const found: string[][] = [];
  for (const start of graph.keys()) {
    if (reported.has(start)) continue;
    const cycle = shortestCycle(graph, start);
    if (cycle === undefined) continue;
    for (const path of cycle) reported.add(path);
    found.push(cycle);
  }
  return found;
}

function shortestCycle(graph: ReadonlyMap<string, readonly string[]>, start: string): string[] | undefined {
  const cameFrom = new Map<string, string>();
  const queue = [start];
  for (let current = queue.shift(); current !== undefined; current = queue.shift()) {
    for (const next of graph.get(current) ?? []) {
      if (next === start) return pathTo(cameFrom, start, current);
      if (cameFrom.has(next) || !graph.has(next)) continue;
      cameFrom.set(next, current);
      queue.push(next);
    }
  }
  return undefined;
}

function pathTo(cameFrom: ReadonlyMap<string, string>, start: string, end: string): string[] {
  const path = [end];
  while (path[0] !== start) path.unshift(cameFrom.get(path[0] as string) as string);
  return path;
}
