import { type Document, isAlias, isScalar, LineCounter, parseDocument, type Scalar, visit } from "yaml";
import { withPlainLineEnds } from "../process/decoded-text.ts";

/** Parsed YAML with a function that returns a key's position, or the errors as `file:line:column: text`. */
export type YamlRead =
  | { readonly ok: true; readonly content: unknown; positionOf(path: readonly PropertyKey[]): string }
  | { readonly ok: false; readonly findings: readonly string[] };

/** Limit on alias expansions, with nested aliases multiplied. It lets each of 10,000 guests use a few anchors. */
const aliasUsesMax = 100_000;

/** @param literalKey a top-level key below which numbers stay text, so that 1.10 does not become 1.1 */
export function readYaml(file: string, text: string, literalKey?: string): YamlRead {
  const lines = new LineCounter();
  const document = parseDocument(withPlainLineEnds(text), { lineCounter: lines, uniqueKeys: false, merge: true });
  const at = (offset: number) => {
    const { line, col } = lines.linePos(offset);
    return `${file}:${line}:${col}`;
  };
  const errors = document.errors.map((error) => `${at(error.pos[0])}: ${firstLine(error.message)}`);
  errors.push(
    ...unknownAliases(document).map(
      ({ offset, name }) => `${at(offset)}: alias *${name} has no preceding anchor &${name}`,
    ),
  );
  for (const offset of repeatedKeys(document)) errors.push(`${at(offset)}: Map keys must be unique`);
  if (errors.length > 0) return { ok: false, findings: errors };
  keepKeysAsWritten(document);
  try {
    const toValues = () => document.toJS({ maxAliasCount: aliasUsesMax }) ?? {};
    const content = toValues();
    if (literalKey !== undefined && content[literalKey] !== undefined) {
      // The whole document is converted again, because an alias may lead out of the key.
      keepNumbersAsWritten(document);
      content[literalKey] = toValues()[literalKey];
    }
    return { ok: true, content, positionOf: (path) => at(offsetOf(document, path)) };
  } catch {
    return { ok: false, findings: [`${at(0)}: anchors are used within each other more than ${aliasUsesMax} times`] };
  }
}

/** The library's own check compares each key with all earlier ones. */
function repeatedKeys(document: Document.Parsed): number[] {
  const offsets: number[] = [];
  visit(document, {
    Map(_key, { items }) {
      const seen = new Set<unknown>();
      for (const { key } of items) {
        if (!isScalar(key)) continue;
        if (seen.has(key.value)) offsets.push(key.range?.[0] ?? 0);
        seen.add(key.value);
      }
    },
  });
  return offsets;
}

function keepNumbersAsWritten(document: Document.Parsed): void {
  visit(document, {
    Scalar(_key, scalar) {
      if (typeof scalar.value === "number") scalar.value = scalar.source;
    },
  });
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

/** Keeps keys as written instead of parsing them as numbers, because a guest may be named 007 or 1e3. */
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

/** Returns the offset of the key at `path`, or 0 if the path does not exist. */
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
