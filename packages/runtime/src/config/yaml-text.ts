import { type Document, isAlias, isScalar, LineCounter, parseDocument, type Scalar, visit } from "yaml";
import { withPlainLineEnds } from "../process/decoded-text.ts";

/** The content of a YAML text with a way to say where a part of it stands, or its mistakes as `file:line:column: text`. */
export type YamlRead =
  | { readonly ok: true; readonly content: unknown; placeOf(path: readonly PropertyKey[]): string }
  | { readonly ok: false; readonly findings: readonly string[] };

/** How often anchors may be used, those within others multiplied. @default 100,000: each of 10,000 guests may share a few */
const aliasUsesMax = 100_000;

/** Reads a YAML text as people write it: any line ends, anchors with merge keys, and names that look like numbers as keys. */
export function readYaml(file: string, text: string): YamlRead {
  const lines = new LineCounter();
  const document = parseDocument(withPlainLineEnds(text), { lineCounter: lines, uniqueKeys: true, merge: true });
  const at = (offset: number) => {
    const { line, col } = lines.linePos(offset);
    return `${file}:${line}:${col}`;
  };
  const mistakes = document.errors.map((error) => `${at(error.pos[0])}: ${firstLine(error.message)}`);
  mistakes.push(
    ...unknownAliases(document).map(
      ({ offset, name }) => `${at(offset)}: alias *${name} has no preceding anchor &${name}`,
    ),
  );
  if (mistakes.length > 0) return { ok: false, findings: mistakes };
  keepKeysAsWritten(document);
  try {
    const content: unknown = document.toJS({ maxAliasCount: aliasUsesMax }) ?? {};
    return { ok: true, content, placeOf: (path) => at(offsetOf(document, path)) };
  } catch {
    return { ok: false, findings: [`${at(0)}: anchors are used within each other more than ${aliasUsesMax} times`] };
  }
}

function unknownAliases(document: Document.Parsed): { offset: number; name: string }[] {
  const known = new Set<string>();
  const unknown: { offset: number; name: string }[] = [];
  visit(document, {
    Node(_key, node) {
      if (!isAlias(node)) {
        if (node.anchor !== undefined) known.add(node.anchor);
      } else if (!known.has(node.source)) {
        unknown.push({ offset: node.range?.[0] ?? 0, name: node.source });
      }
    },
  });
  return unknown;
}

/** A guest may be called 007 or 1e3: a key is a name, whatever number its characters could be. */
function keepKeysAsWritten(document: Document.Parsed): void {
  visit(document, {
    Pair(_key, { key }) {
      if (!isScalar(key) || typeof key.value === "string" || typeof key.value === "symbol") return;
      const scalar: Scalar = key;
      if (scalar.source !== undefined) scalar.value = scalar.source;
    },
  });
}

function firstLine(message: string): string {
  return message.split("\n", 1)[0]?.replace(/ at line \d+, column \d+:?$/, "") ?? message;
}

/** Where the key of a path stands; the document's start for a path that is not there. */
function offsetOf(document: Document.Parsed, path: readonly PropertyKey[]): number {
  const parentPath = path.slice(0, -1);
  const last = path.at(-1);
  const parent: unknown = parentPath.length === 0 ? document.contents : document.getIn(parentPath, true);
  const items = (parent as { items?: readonly unknown[] } | null)?.items ?? [];
  for (const [index, item] of items.entries()) {
    const pair = item as { key?: { value?: unknown; range?: readonly number[] }; range?: readonly number[] };
    if (pair.key?.value === last) return pair.key?.range?.[0] ?? 0;
    if (index === last) return pair.range?.[0] ?? 0;
  }
  return 0;
}
