import { type JsonParse, type JsonValue, jsonDepthMax } from "@berth/policy";
import { withPlainLineEnds } from "@berth/runtime/process/decoded-text";

/**
 * YAML for policy. The library is large and few policies need it, so it is loaded when the first one asks; an evaluation cannot
 * wait, so it is broken off then, and begun anew once the library is there.
 */
type YamlLibrary = typeof import("yaml");
let library: YamlLibrary | undefined;

/** Breaks an evaluation off that needs YAML; caught in {@link withYaml}. */
class YamlNeeded extends Error {}

/** Evaluates, and evaluates again where YAML was missing. */
export async function withYaml<T>(evaluate: () => T): Promise<T> {
  try {
    return evaluate();
  } catch (error) {
    if (!(error instanceof YamlNeeded)) throw error;
    library = await import("yaml");
    return evaluate();
  }
}

/** Nodes that one text may stand for once its aliases are filled in. */
const nodesMax = 1_000_000;

/** Reads YAML 1.1, whose `yes` is true, as CFEngine does. Numbers keep the text they are written with. */
export function parseYaml(text: string): JsonParse {
  if (library === undefined) throw new YamlNeeded();
  const document = library.parseDocument(withPlainLineEnds(text), {
    version: "1.1",
    merge: true,
    intAsBigInt: true,
    // The later of two equal keys counts.
    uniqueKeys: false,
    logLevel: "silent",
  });
  const [error] = document.errors;
  if (error !== undefined) return fault(error.message.split("\n", 1)[0] ?? error.message, error.pos[0]);
  try {
    return { ok: true, value: new Walk(library).value(document.contents, 0) };
  } catch (cause) {
    if (cause instanceof RangeError) return fault(cause.message, 0);
    throw cause;
  }
}

function fault(error: string, index: number): JsonParse {
  return { ok: false, error, index };
}

/** From the library's tree to the values of policy. */
class Walk {
  readonly #library: YamlLibrary;
  /** What the anchors so far stand for, and how many nodes that is: an alias costs no second walk, but counts in full. */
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

  /** `<<: *base` stands for the members of `base` that the map does not have itself. */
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
  // As observed: 0755, 0x1F, 1_000, 12:30, +5 and dates are texts.
  return /^-?(?:0|[1-9]\d*)(?:\.\d+)?$/.test(text) ? { kind: "number", text } : text;
}
