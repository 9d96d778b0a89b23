import { isJsonArray, isJsonObject, type JsonValue, jsonScalarText, parseJson } from "../evaluate/json-value.ts";
import { data, list, type PolicyValue, scalar } from "../evaluate/policy-value.ts";
import { canonify } from "../hard-classes/canonify.ts";
import { collectionOf, jsonOfArgument, members, stringsOf } from "./collection-argument.ts";
import {
  type Argument,
  type FunctionContext,
  type FunctionFamily,
  type FunctionResult,
  parameter,
  textAt,
} from "./function-types.ts";
import { renderMustache } from "./mustache.ts";
import { stateAsData } from "./state-functions.ts";

export const mappingFunctions = {
  maplist: {
    parameters: [parameter("pattern", "lazy"), parameter("list", "list")],
    returns: "slist",
    takesUnresolved: true,
    apply: (args, context) => mappedList(args[0], collectionOf(args[1], context), context),
  },
  maparray: {
    parameters: [parameter("pattern", "lazy"), parameter("array", "list")],
    returns: "slist",
    takesUnresolved: true,
    apply: (args, context) => {
      const texts = mappedMembers(args[0], jsonOfArgument(args[1], context), context);
      return texts === undefined ? undefined : list(texts);
    },
  },
  mapdata: {
    parameters: [
      parameter("conversion", "string", ["none", "canonify", "json", "json_pipe"]),
      parameter("pattern", "lazy"),
      parameter("container", "list"),
    ],
    returns: "data",
    takesUnresolved: true,
    apply: mapData,
  },
  string_mustache: {
    parameters: [parameter("template"), parameter("container", "list")],
    optional: 1,
    returns: "string",
    apply: (args, context, position) => {
      const json = args.length > 1 ? jsonOfArgument(args[1], context) : stateAsData(context);
      if (json === undefined) return undefined;
      const result = renderMustache(textAt(args, 0), json);
      if (result.ok) return scalar(result.text);
      context.fail("POLICY_INVALID_TEMPLATE", `string_mustache: ${result.error}`, position, "warning");
      return undefined;
    },
  },
} satisfies FunctionFamily;

function mappedList(pattern: Argument | undefined, collection: PolicyValue | undefined, context: FunctionContext) {
  if (pattern === undefined || collection === undefined) return undefined;
  const texts = stringsOf(collection, 4).map((item) => context.expandLazily(pattern.source, { this: item }));
  return texts.every((text) => text !== undefined) ? list(texts) : undefined;
}

/** As observed in CFEngine, a nested array or object is expanded once per scalar member, without duplicate results. */
function mappedMembers(
  pattern: Argument | undefined,
  json: JsonValue | undefined,
  context: FunctionContext,
): string[] | undefined {
  if (pattern === undefined || json === undefined) return undefined;
  const { source } = pattern;
  const texts: (string | undefined)[] = [];
  const seen = new Set<string | undefined>();
  const add = (names: Readonly<Record<string, string>>, isInner: boolean) => {
    const text = context.expandLazily(source, names);
    if (!isInner || !seen.has(text)) texts.push(text);
    seen.add(text);
  };
  for (const [key, value] of members(json)) {
    const text = value === null ? "null" : jsonScalarText(value, 4);
    if (text !== undefined) {
      add({ "this.k": key, "this.v": text }, false);
      continue;
    }
    for (const [innerKey, item] of members(value)) {
      const innerText = jsonScalarText(item, 4);
      if (innerText === undefined) continue;
      const names: Record<string, string> = { "this.k": key, "this.v": innerText };
      if (isJsonObject(value)) names["this.k[1]"] = innerKey;
      add(names, true);
    }
  }
  return texts.every((text) => text !== undefined) ? texts : undefined;
}

function mapData(args: readonly Argument[], context: FunctionContext, position: Argument["position"]): FunctionResult {
  const texts = mappedMembers(args[1], jsonOfArgument(args[2], context), context);
  if (texts === undefined) return undefined;
  const conversion = textAt(args, 0);
  if (conversion === "none") return data(texts);
  if (conversion === "canonify") return data(texts.map(canonify));
  if (conversion === "json_pipe") {
    context.fail(
      "POLICY_COMMANDS_NOT_ALLOWED",
      "mapdata: json_pipe runs commands and is disabled",
      position,
      "warning",
    );
    return undefined;
  }
  return data(texts.flatMap(containerIn));
}

/** Parses one mapped string. As observed in CFEngine, invalid JSON is dropped. */
function containerIn(text: string): JsonValue[] {
  const parsed = parseJson(text);
  return parsed.ok ? [isJsonArray(parsed.value) ? [...parsed.value] : parsed.value] : [];
}
