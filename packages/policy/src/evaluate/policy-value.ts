import { type JsonValue, jsonEntries, jsonScalarText, printJson } from "./json-value.ts";
import { hasReference, wholeListReference } from "./text-template.ts";

export type PolicyValue = ScalarValue | ListValue | DataValue;

/** A scalar with its declared type. Numbers are also stored as strings. */
export interface ScalarValue {
  readonly kind: "scalar";
  readonly type: "string" | "int" | "real";
  readonly text: string;
}

export interface ListValue {
  readonly kind: "list";
  readonly type: "slist" | "ilist" | "rlist";
  readonly items: readonly string[];
}

export interface DataValue {
  readonly kind: "data";
  readonly json: JsonValue;
}

export type PolicyType = ScalarValue["type"] | ListValue["type"] | "data";

export function scalar(text: string, type: ScalarValue["type"] = "string"): ScalarValue {
  return { kind: "scalar", type, text };
}

export function list(items: readonly string[], type: ListValue["type"] = "slist"): ListValue {
  return { kind: "list", type, items };
}

export function data(json: JsonValue): DataValue {
  return { kind: "data", json };
}

export function typeOf(value: PolicyValue): PolicyType {
  return value.kind === "data" ? "data" : value.type;
}

export function fromJson(json: JsonValue): PolicyValue {
  const text = jsonScalarText(json);
  return text === undefined ? data(json) : scalar(text);
}

/** Returns what `$(x)` iterates over: list items, or a container's top-level scalars. `undefined` for a scalar. */
export function itemsOf(value: PolicyValue): readonly string[] | undefined {
  if (value.kind === "scalar") return undefined;
  if (value.kind === "list") return value.items;
  return jsonEntries(value.json).flatMap(([, item]) => jsonScalarText(item) ?? []);
}

/** Whether a value contains an unresolved variable reference, which a later pass may resolve. */
export function isUnresolved(value: PolicyValue): boolean {
  if (value.kind === "data") return false;
  return value.kind === "scalar" ? isUnresolvedText(value.text) : value.items.some(isUnresolvedText);
}

function isUnresolvedText(text: string): boolean {
  return hasReference(text) || wholeListReference(text) !== undefined;
}

export function printValue(value: PolicyValue): string {
  if (value.kind === "scalar") return value.text;
  return value.kind === "list"
    ? `{${value.items.map((item) => JSON.stringify(item)).join(",")}}`
    : printJson(value.json);
}
