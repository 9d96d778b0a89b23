import type { Diagnostic } from "@berth/model";
import type { Body, Bundle, PolicyFile } from "./ast.ts";
import type { CheckFindings } from "./check-findings.ts";

export interface Definitions {
  /** Bundles of all types, keyed by `namespace:name`. */
  readonly bundles: ReadonlyMap<string, readonly Bundle[]>;
  /** Bodies, keyed by `type namespace:name`. `body file control` is omitted. */
  readonly bodies: ReadonlyMap<string, Body>;
  /** Custom promise types, declared by `promise agent name { ... }`. */
  readonly promiseTypes: ReadonlySet<string>;
}

export function definitionsOf(files: readonly PolicyFile[], findings: CheckFindings): Definitions {
  const bundles = new Map<string, Bundle[]>();
  const bodies = new Map<string, Body>();
  const promiseTypes = new Set<string>();
  const firsts = new Map<string, Bundle | Body>();
  for (const block of files.flatMap((file) => file.blocks)) {
    if (block.kind === "promise-block") {
      promiseTypes.add(block.name.text);
      continue;
    }
    if (isRepeatable(block)) continue;
    const key = definitionKey(block, files[0]?.position.file);
    const first = firsts.get(key);
    if (first !== undefined) {
      findings.add(duplicateDefinition(block, first));
      continue;
    }
    firsts.set(key, block);
    if (block.kind === "body") bodies.set(bodyKey(block.bodyType.text, block.namespace, block.name.text), block);
    else addBundle(bundles, block);
  }
  return { bundles, bodies, promiseTypes };
}

export function bodyKey(bodyType: string, namespace: string, name: string): string {
  return `${bodyType} ${qualifiedName(namespace, name)}`;
}

export function qualifiedName(namespace: string, name: string): string {
  return name.includes(":") ? name : `${namespace}:${name}`;
}

/** `body file control` may appear several times, to switch namespaces within a file. */
function isRepeatable(block: Bundle | Body): boolean {
  return block.kind === "body" && block.bodyType.text === "file" && block.name.text === "control";
}

/** Each file may have its own `__main__`, and that of the entry file counts as `main`. */
function definitionKey(block: Bundle | Body, entry: string | undefined): string {
  const type = block.kind === "body" ? block.bodyType.text : block.bundleType.text;
  const isOwnMain = block.name.text === "__main__";
  const isMain = isOwnMain && block.position.file === entry;
  const file = isOwnMain && !isMain ? block.position.file : "";
  return `${block.kind} ${type} ${qualifiedName(block.namespace, isMain ? "main" : block.name.text)} ${file}`;
}

function addBundle(bundles: Map<string, Bundle[]>, bundle: Bundle): void {
  const key = qualifiedName(bundle.namespace, bundle.name.text);
  const others = bundles.get(key);
  if (others === undefined) bundles.set(key, [bundle]);
  else others.push(bundle);
}

function duplicateDefinition(block: Bundle | Body, first: Bundle | Body): Diagnostic {
  const type = block.kind === "body" ? block.bodyType.text : block.bundleType.text;
  const { text } = block.name;
  return {
    severity: "error",
    code: "POLICY_DUPLICATE_DEFINITION",
    message: `${block.kind} ${type} ${text} is defined twice; rename or remove one`,
    position: block.name.position,
    length: text.length,
    related: [{ position: first.name.position, message: "it is defined here first" }],
  };
}
