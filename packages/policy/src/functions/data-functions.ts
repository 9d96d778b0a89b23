import { isJsonArray, isJsonObject, type JsonValue, printJsonIndented } from "../evaluate/json-value.ts";
import { data, list, type PolicyValue, scalar } from "../evaluate/policy-value.ts";
import { collectionOf, jsonOfArgument, members, stringsOf } from "./collection-argument.ts";
import { type FunctionFamily, parameter } from "./function-types.ts";

export const dataFunctions = {
  getindices: {
    parameters: [parameter("container", "list")],
    returns: "slist",
    apply: (args, context) => {
      const collection = collectionOf(args[0], context);
      return list(collection?.kind === "data" ? members(collection.json).map(([key]) => key) : []);
    },
  },
  getvalues: {
    parameters: [parameter("container", "list")],
    returns: "slist",
    apply: (args, context) => {
      const collection = collectionOf(args[0], context);
      if (collection === undefined) return list([]);
      return list(collection.kind === "data" ? leavesOf(collection.json) : stringsOf(collection));
    },
  },
  mergedata: {
    parameters: [parameter("container", "list")],
    variadic: true,
    returns: "data",
    apply: (args, context) => {
      const parts = args.map((argument) => jsonOfArgument(argument, context));
      return parts.every((part) => part !== undefined) ? merged(parts) : undefined;
    },
  },
  storejson: {
    parameters: [parameter("container", "list")],
    returns: "string",
    apply: (args, context) => {
      const json = jsonOfArgument(args[0], context);
      return json === undefined ? undefined : scalar(printJsonIndented(json));
    },
  },
  data_expand: {
    parameters: [parameter("container", "list")],
    returns: "data",
    apply: (args, context) => {
      const json = jsonOfArgument(args[0], context);
      const argument = args[0];
      if (json === undefined || argument === undefined) return undefined;
      const expand = (text: string): string =>
        context.expandLazily({ kind: "string", position: argument.position, text, raw: text }, {}) ?? text;
      return data(mapStrings(json, expand));
    },
  },
} satisfies FunctionFamily;

/** Returns all scalars at any depth except `null`, as CFEngine's `getvalues` does for a data container. */
function leavesOf(json: JsonValue): string[] {
  return members(json).flatMap(([, item]) =>
    isJsonArray(item) || isJsonObject(item) ? leavesOf(item) : stringsOf({ kind: "data", json: [item] }),
  );
}

function merged(parts: readonly JsonValue[]): PolicyValue {
  const [first = null, ...rest] = parts;
  return data(rest.reduce(mergedPair, first));
}

function mergedPair(left: JsonValue, right: JsonValue): JsonValue {
  if (isJsonArray(left) && isJsonArray(right)) return [...left, ...right];
  return new Map([...members(left), ...members(right)]);
}

function mapStrings(json: JsonValue, change: (text: string) => string): JsonValue {
  if (typeof json === "string") return change(json);
  if (isJsonArray(json)) return json.map((item) => mapStrings(item, change));
  if (isJsonObject(json))
    return new Map([...json].map(([key, item]) => [change(key), mapStrings(item, change)] as const));
  return json;
}
