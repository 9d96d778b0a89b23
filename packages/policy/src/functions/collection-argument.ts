import { type FractionDigits, isJsonArray, type JsonValue, jsonScalarText, parseJson } from "../evaluate/json-value.ts";
import type { PolicyValue } from "../evaluate/policy-value.ts";
import { wholeListReference } from "../evaluate/text-template.ts";
import type { ArrayElement } from "../evaluate/variable-table.ts";
import type { Argument, FunctionContext } from "./function-types.ts";
import { treeOf } from "./json-tree.ts";

/** A collection is `@(list)`, the bare or quoted name of a list or array, a data container, or inline JSON. */

export function collectionOf(argument: Argument | undefined, context: FunctionContext): PolicyValue | undefined {
  if (argument === undefined) return undefined;
  if (argument.value.kind !== "scalar") return argument.value;
  const text = wholeListReference(argument.text) ?? argument.text.trim();
  if (text.startsWith("[") || text.startsWith("{")) {
    const parsed = parseJson(text, (name) => {
      const named = context.variable(name) ?? arrayOf(context.arrayElements(name));
      return named === undefined ? undefined : jsonOf(named);
    });
    if (parsed.ok) return { kind: "data", json: parsed.value };
    context.fail(
      "POLICY_INVALID_JSON",
      `this inline JSON cannot be read: ${parsed.error}`,
      argument.position,
      "warning",
    );
    return undefined;
  }
  const value = context.variable(text);
  return value !== undefined && value.kind !== "scalar" ? value : (arrayOf(context.arrayElements(text)) ?? value);
}

function arrayOf(elements: readonly ArrayElement[]): PolicyValue | undefined {
  if (elements.length === 0) return undefined;
  return { kind: "data", json: treeOf(elements.map(({ indices, value }) => [indices, jsonOf(value)])) };
}

export function jsonOf(value: PolicyValue): JsonValue {
  if (value.kind === "data") return value.json;
  return value.kind === "list" ? [...value.items] : value.text;
}

export function stringsOf(value: PolicyValue, digits: FractionDigits = 2): readonly string[] {
  if (value.kind === "scalar") return [value.text];
  if (value.kind === "list") return value.items;
  return members(value.json).flatMap(([, item]) => jsonScalarText(item, digits) ?? []);
}

export function members(json: JsonValue): [string, JsonValue][] {
  if (isJsonArray(json)) return json.map((item, index) => [String(index), item]);
  return json instanceof Map ? [...json] : [];
}

export function itemsOfArgument(
  argument: Argument | undefined,
  context: FunctionContext,
  digits: FractionDigits = 2,
): readonly string[] | undefined {
  const collection = collectionOf(argument, context);
  return collection === undefined ? undefined : stringsOf(collection, digits);
}

export function jsonOfArgument(argument: Argument | undefined, context: FunctionContext): JsonValue | undefined {
  const collection = collectionOf(argument, context);
  return collection === undefined ? undefined : jsonOf(collection);
}
