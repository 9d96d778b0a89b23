import { jsonScalarText } from "../evaluate/json-value.ts";
import { list, type PolicyValue, scalar } from "../evaluate/policy-value.ts";
import { collectionOf, itemsOfArgument, members, stringsOf } from "./collection-argument.ts";
import { type Argument, type FunctionContext, type FunctionFamily, parameter, textAt } from "./function-types.ts";
import { numberAt } from "./number-functions.ts";
import { parseLenientInteger } from "./number-text.ts";
import { selectMatching } from "./pattern-argument.ts";
import { sorted, sortings } from "./sort-orders.ts";

export const listFunctions = {
  join: {
    parameters: [parameter("glue"), parameter("list", "list")],
    returns: "string",
    apply: (args, context) => {
      const collection = collectionOf(args[1], context);
      if (collection === undefined || collection.kind === "scalar") return undefined;
      return scalar(stringsOf(collection, 4).join(textAt(args, 0)));
    },
  },
  length: {
    parameters: [parameter("list", "list")],
    returns: "int",
    apply: (args, context) => {
      const collection = collectionOf(args[0], context);
      return collection === undefined ? undefined : scalar(String(sizeOf(collection)), "int");
    },
  },
  nth: {
    parameters: [parameter("list", "list"), parameter("index or key")],
    returns: "string",
    apply: (args, context) => nth(collectionOf(args[0], context), textAt(args, 1)),
  },
  filter: {
    parameters: [
      parameter("filter"),
      parameter("list", "list"),
      parameter("is a regular expression", "string", booleans()),
      parameter("invert", "string", booleans()),
      parameter("maximum", "int"),
    ],
    returns: "slist",
    apply: filterList,
  },
  grep: {
    parameters: [parameter("pattern", "regex"), parameter("list", "list")],
    returns: "slist",
    apply: (args, context) => {
      const items = itemsOfArgument(args[1], context);
      const selected = items === undefined ? undefined : selectMatching(args, 0, items, context);
      return selected === undefined ? undefined : list(selected);
    },
  },
  sort: {
    parameters: [parameter("list", "list"), parameter("order", "string", sortings)],
    optional: 1,
    returns: "slist",
    apply: (args, context) => transform(args, context, (items) => sorted(items, textAt(args, 1))),
  },
  reverse: listTransform((items) => [...items].reverse()),
  unique: listTransform((items) => [...new Set(items)]),
  sublist: {
    parameters: [parameter("list", "list"), parameter("end", "string", ["head", "tail"]), parameter("maximum", "int")],
    returns: "slist",
    apply: (args, context) => {
      const count = Math.max(0, numberAt(args, 2));
      const head = textAt(args, 1) === "head";
      return transform(args, context, (items) =>
        head ? items.slice(0, count) : items.slice(Math.max(0, items.length - count)),
      );
    },
  },
  intersection: pair((left, right) => left.filter((item) => right.includes(item))),
  difference: pair((left, right) => left.filter((item) => !right.includes(item))),
  max: extreme(-1),
  min: extreme(0),
} satisfies FunctionFamily;

function booleans(): readonly string[] {
  return ["true", "false", "yes", "no", "on", "off"];
}

function sizeOf(collection: PolicyValue): number {
  if (collection.kind === "list") return collection.items.length;
  return collection.kind === "data" ? members(collection.json).length : 1;
}

function nth(collection: PolicyValue | undefined, key: string): PolicyValue | undefined {
  if (collection === undefined) return undefined;
  const index = parseLenientInteger(key);
  if (collection.kind === "data") {
    // As observed in CFEngine, an object is indexed only by key, and a nested array or object yields no result.
    const { json } = collection;
    const member = json instanceof Map ? json.get(key) : members(json).at(index ?? members(json).length)?.[1];
    const text = member === null ? "null" : member === undefined ? undefined : jsonScalarText(member, 4);
    return text === undefined ? undefined : scalar(text);
  }
  const item = index === undefined ? undefined : stringsOf(collection).at(index);
  return item === undefined ? undefined : scalar(item);
}

function filterList(args: readonly Argument[], context: FunctionContext): PolicyValue | undefined {
  const items = itemsOfArgument(args[1], context);
  if (items === undefined) return undefined;
  const isPattern = isTrue(textAt(args, 2));
  const invert = isTrue(textAt(args, 3));
  const selected = isPattern
    ? selectMatching(args, 0, items, context)
    : items.filter((item) => item === textAt(args, 0));
  if (selected === undefined) return undefined;
  const chosen = new Set(selected);
  return list(items.filter((item) => chosen.has(item) !== invert).slice(0, Math.max(0, numberAt(args, 4))));
}

function isTrue(text: string): boolean {
  return text === "true" || text === "yes" || text === "on";
}

function transform(
  args: readonly Argument[],
  context: FunctionContext,
  change: (items: readonly string[]) => readonly string[],
) {
  const items = itemsOfArgument(args[0], context, 4);
  return items === undefined ? undefined : list(change(items));
}

function listTransform(change: (items: readonly string[]) => readonly string[]): FunctionFamily[string] {
  return {
    parameters: [parameter("list", "list")],
    returns: "slist",
    apply: (args, context) => transform(args, context, change),
  };
}

function pair(
  combine: (left: readonly string[], right: readonly string[]) => readonly string[],
): FunctionFamily[string] {
  return {
    parameters: [parameter("list", "list"), parameter("other list", "list")],
    returns: "slist",
    apply: (args, context) => {
      const left = itemsOfArgument(args[0], context, 4);
      const right = itemsOfArgument(args[1], context, 4);
      return left === undefined || right === undefined ? undefined : list([...new Set(combine(left, right))]);
    },
  };
}

/** Implements `min` and `max`. @param at index of the result in the sorted list */
function extreme(at: number): FunctionFamily[string] {
  return {
    parameters: [parameter("list", "list"), parameter("order", "string", sortings)],
    returns: "string",
    apply: (args, context) => {
      const found = sorted(itemsOfArgument(args[0], context) ?? [], textAt(args, 1)).at(at);
      return found === undefined ? undefined : scalar(found);
    },
  };
}
