import { compilePattern } from "../functions/pattern.ts";
import { canonify } from "../hard-classes/canonify.ts";
import { evaluateClass } from "./class-holds.ts";
import { ClassScope } from "./class-table.ts";
import { expandOutside } from "./control-context.ts";
import type { EvaluationState } from "./evaluation-state.ts";
import {
  isJsonArray,
  isJsonObject,
  type JsonObject,
  type JsonValue,
  jsonEntries,
  jsonScalarText,
} from "./json-value.ts";
import { data, list, type PolicyValue, scalar } from "./policy-value.ts";
import { parseVariableName } from "./variable-name.ts";

/** `host` is host-specific data: its names belong to the namespace `data`, and its classes are unconditional. */
export type AugmentsKind = "augments" | "host";

type Reporter = (message: string) => void;

const targets = {
  augments: { scope: "default:def", namespace: "default", tag: "source=augments_file" },
  host: { scope: "data:variables", namespace: "data", tag: "source=cmdb" },
} as const;

export function defineVariables(
  content: JsonObject,
  kind: AugmentsKind,
  state: EvaluationState,
  report: Reporter,
): void {
  const { tag } = targets[kind];
  for (const [name, json] of jsonEntries(content.get("vars") ?? null)) define(name, json, kind, [tag], state);
  for (const [name, row] of jsonEntries(content.get("variables") ?? null)) {
    if (!isJsonObject(row)) define(name, row, kind, [tag], state);
    else if (row.has("value"))
      define(name, row.get("value") ?? null, kind, [tag, ...stringsOf(row.get("tags"))], state);
    else report(`the variable ${name} has no "value"`);
  }
  const inputs = kind === "augments" ? content.get("inputs") : undefined;
  if (inputs !== undefined) define("augments_inputs", inputs, kind, [tag], state);
}

function define(
  name: string,
  json: JsonValue,
  kind: AugmentsKind,
  tags: readonly string[],
  state: EvaluationState,
): void {
  const parsed = parseVariableName(name);
  const { scope, namespace } = targets[kind];
  const value = policyValueOf(json, state);
  const qualifiedVariable = { ...parsed, namespace: parsed.namespace ?? namespace };
  // Host-specific data takes precedence.
  if (kind !== "host" && state.variables.tagsOf(qualifiedVariable, scope)?.includes(targets.host.tag)) return;
  if (value !== undefined) state.variables.set(qualifiedVariable, scope, value, tags);
}

/** An array of scalars becomes a list, and anything deeper a data container. Variables are expanded only here. */
function policyValueOf(json: JsonValue, state: EvaluationState): PolicyValue | undefined {
  const text = jsonScalarText(json);
  if (text !== undefined) return scalar(expandOutside(text, state));
  if (json === null) return undefined;
  const items = isJsonArray(json) ? json.map((item) => jsonScalarText(item)) : [undefined];
  if (items.every((item) => item !== undefined)) return list(items.map((item) => expandOutside(item, state)));
  return data(expanded(json, state));
}

function expanded(json: JsonValue, state: EvaluationState): JsonValue {
  if (typeof json === "string") return expandOutside(json, state);
  if (isJsonArray(json)) return json.map((item) => expanded(item, state));
  if (isJsonObject(json)) return new Map([...json].map(([key, item]) => [key, expanded(item, state)]));
  return json;
}

function stringsOf(json: JsonValue | undefined): readonly string[] {
  if (json === undefined) return [];
  return isJsonArray(json) ? json.flatMap((item) => jsonScalarText(item) ?? []) : [jsonScalarText(json) ?? []].flat();
}

export function defineClasses(content: JsonObject, kind: AugmentsKind, state: EvaluationState, report: Reporter): void {
  const { namespace, tag } = targets[kind];
  for (const [name, row] of jsonEntries(content.get("classes") ?? null)) {
    const detailed = isJsonObject(row);
    const plain = detailed ? [] : stringsOf(row);
    const expressions = detailed
      ? stringsOf(row.get("class_expressions"))
      : plain.filter((text) => text.endsWith("::"));
    const patterns = detailed
      ? stringsOf(row.get("regular_expressions"))
      : plain.filter((text) => !text.endsWith("::"));
    if (kind === "host" && [...expressions, ...patterns].some((text) => !/^any(?:::)?$/.test(text))) {
      report(`the class ${name} has a condition; for one host alone only "any::" is possible, so it is not defined`);
      continue;
    }
    const holds =
      kind === "host" ||
      expressions.some((text) => expressionHolds(text, state, report)) ||
      patterns.some((text) => patternHolds(text, state, report));
    const tags = detailed ? [tag, ...stringsOf(row.get("tags"))] : [tag];
    if (holds) state.classes.define(qualified(name), namespace, tags);
  }
}

function qualified(name: string): string {
  return name.split(":").map(canonify).join(":");
}

function expressionHolds(text: string, state: EvaluationState, report: Reporter): boolean {
  const holds = evaluateClass(text.replace(/::$/, ""), state, "default", new ClassScope());
  if (holds === undefined) report(`${JSON.stringify(text)} is not a class expression`);
  return holds ?? false;
}

function patternHolds(source: string, state: EvaluationState, report: Reporter): boolean {
  const compiled = compilePattern(source);
  if (compiled.ok) return [...state.classes.searched()].some((name) => compiled.pattern.matchesWhole(name) === true);
  report(`the pattern ${JSON.stringify(source)} of a class cannot be read: ${compiled.error}`);
  return false;
}
