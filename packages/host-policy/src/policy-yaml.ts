import { type JsonParse, type JsonValue, jsonDepthMax } from "@berth/policy";
import { withPlainLineEnds } from "@berth/runtime/process/decoded-text";

/**
 * YAML support for policy. The library is large and seldom needed, so it is loaded on first use. Evaluation is
 * synchronous, so it is aborted at that point and restarted once the library has loaded.
 */
type YamlLibrary = typeof import("yaml");
let library: YamlLibrary | undefined;

class YamlNeeded extends Error {}

export async function withYaml<T>(evaluate: () => T): Promise<T> {
  try {
    return evaluate();
  } catch (error) {
    if (!(error instanceof YamlNeeded)) throw error;
    library = await import("yaml");
    return evaluate();
  }
}

const nodesMax = 1_000_000;

/** Parses YAML 1.1, in which `yes` is true, as CFEngine does. Numbers keep their source text. */
export function parseYaml(text: string): JsonParse {
  if (library === undefined) throw new YamlNeeded();
  const document = library.parseDocument(withPlainLineEnds(text), {
    version: "1.1",
    merge: true,
    intAsBigInt: true,
    // With duplicate keys, the last one wins.
    uniqueKeys: false,
    logLevel: "silent",
  });
  const [error] = document.errors;
  if (error !== undefined) return fault(error.message.split("\n", 1)[0] ?? error.message, error.pos[0]);
  try {
    return { ok: true, value: new TreeConverter(library).value(document.contents, 0) };
  } catch (cause) {
    if (cause instanceof RangeError) return fault(cause.message, 0);
    throw cause;
  }
}

function fault(error: string, index: number): JsonParse {
  return { ok: false, error, index };
}

class TreeConverter {
  readonly #library: YamlLibrary;
  /** An alias reuses its anchor's value but counts fully toward the node limit. */
  readonly #anchors = new Map<string, { readonly value: JsonValue; readonly nodes: number }>();
  #nodes = 0;

  constructor(yaml: YamlLibrary) {
    this.#library = yaml;
  }

  value(node: unknown, depth: number): JsonValue {
    const { isAlias, isMap, isScalar, isSeq } = this.#library;
    const anchored = isAlias(node) ? this.#anchors.get(node.source) : undefined;
    if (isAlias(node) && anchored === undefined)
      throw new RangeError(`alias *${node.source} has no preceding anchor &${node.source}`);
    const before = this.#nodes;
    this.#nodes += anchored?.nodes ?? 1;
    if (this.#nodes > nodesMax) throw new RangeError(`its aliases expand to more than ${nodesMax} values`);
    if (depth > jsonDepthMax) throw new RangeError(`it is nested deeper than ${jsonDepthMax} levels`);
    if (anchored !== undefined) return anchored.value;
    const value = this.#content(node, depth);
    const anchor = isMap(node) || isScalar(node) || isSeq(node) ? node.anchor : undefined;
    if (anchor !== undefined) this.#anchors.set(anchor, { value, nodes: this.#nodes - before });
    return value;
  }

  #content(node: unknown, depth: number): JsonValue {
    const { isMap, isScalar, isSeq } = this.#library;
    if (isSeq(node)) return node.items.map((item) => this.value(item, depth + 1));
    if (isMap(node)) return this.#mapOf(node.items, depth);
    return isScalar(node) ? scalarOf(node.value, node.source) : null;
  }

  #mapOf(pairs: readonly { readonly key: unknown; readonly value: unknown }[], depth: number): JsonValue {
    const own = new Map<string, JsonValue>();
    const merged: [string, JsonValue][] = [];
    for (const { key, value } of pairs) {
      const name = this.#library.isScalar(key) ? (key.source ?? String(key.value)) : String(key);
      const found = this.value(value, depth + 1);
      const bases = name === "<<" ? [found].flat() : [];
      if (name !== "<<") own.set(name, found);
      for (const base of bases) if (base instanceof Map) merged.push(...base);
    }
    return merged.length === 0 ? own : new Map([...merged, ...own]);
  }
}

function scalarOf(value: unknown, source: string | undefined): JsonValue {
  if (value === null || value === undefined) return null;
  if (typeof value === "string" || typeof value === "boolean") return value;
  const text = source ?? String(value);
  // As observed in CFEngine, 0755, 0x1F, 1_000, 12:30, +5 and dates are strings.
  return /^-?(?:0|[1-9]\d*)(?:\.\d+)?$/.test(text) ? { kind: "number", text } : text;
}
