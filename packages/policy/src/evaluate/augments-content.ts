/** Defines the variables and classes of one augments file: `vars`, `variables`, `classes` and `inputs`. */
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

type Teller = (message: string) => void;

const homes = {
  augments: { scope: "default:def", namespace: "default", tag: "source=augments_file" },
  host: { scope: "data:variables", namespace: "data", tag: "source=cmdb" },
} as const;

export function defineVariables(content: JsonObject, kind: AugmentsKind, state: EvaluationState, tell: Teller): void {
  const { tag } = homes[kind];
  for (const [name, json] of jsonEntries(content.get("vars") ?? null)) define(name, json, kind, [tag], state);
  for (const [name, row] of jsonEntries(content.get("variables") ?? null)) {
    if (!isJsonObject(row)) define(name, row, kind, [tag], state);
    else if (row.has("value")) define(name, row.get("value") ?? null, kind, [tag, ...textsOf(row.get("tags"))], state);
    else tell(`the variable ${name} has no "value"`);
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
  const { scope, namespace } = homes[kind];
  const value = policyValueOf(json, state);
  const home = { ...parsed, namespace: parsed.namespace ?? namespace };
  // Host-specific data takes precedence.
  if (kind !== "host" && state.variables.tagsOf(home, scope)?.includes(homes.host.tag)) return;
  if (value !== undefined) state.variables.set(home, scope, value, tags);
}

/**
 * Converts a JSON value: an array of scalars becomes a list, and anything deeper a data container. Variables are
 * expanded once, at this point.
 */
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

function textsOf(json: JsonValue | undefined): readonly string[] {
  if (json === undefined) return [];
  return isJsonArray(json) ? json.flatMap((item) => jsonScalarText(item) ?? []) : [jsonScalarText(json) ?? []].flat();
}

/** Defines each class under `classes` for which at least one condition is true. */
export function defineClasses(content: JsonObject, kind: AugmentsKind, state: EvaluationState, tell: Teller): void {
  const { namespace, tag } = homes[kind];
  for (const [name, row] of jsonEntries(content.get("classes") ?? null)) {
    const detailed = isJsonObject(row);
    const plain = detailed ? [] : textsOf(row);
    const expressions = detailed ? textsOf(row.get("class_expressions")) : plain.filter((text) => text.endsWith("::"));
    const patterns = detailed ? textsOf(row.get("regular_expressions")) : plain.filter((text) => !text.endsWith("::"));
    if (kind === "host" && [...expressions, ...patterns].some((text) => !/^any(?:::)?$/.test(text))) {
      tell(`the class ${name} has a condition; for one host alone only "any::" is possible, so it is not defined`);
      continue;
    }
    const holds =
      kind === "host" ||
      expressions.some((text) => expressionHolds(text, state, tell)) ||
      patterns.some((text) => patternHolds(text, state, tell));
    const tags = detailed ? [tag, ...textsOf(row.get("tags"))] : [tag];
    if (holds) state.classes.define(qualified(name), namespace, tags);
  }
}

function qualified(name: string): string {
  return name.split(":").map(canonify).join(":");
}

function expressionHolds(text: string, state: EvaluationState, tell: Teller): boolean {
  const holds = evaluateClass(text.replace(/::$/, ""), state, "default", new ClassScope());
  if (holds === undefined) tell(`${JSON.stringify(text)} is not a class expression`);
  return holds ?? false;
}

function patternHolds(source: string, state: EvaluationState, tell: Teller): boolean {
  const compiled = compilePattern(source);
  if (compiled.ok) return [...state.classes.all()].some((name) => compiled.pattern.matchesWhole(name) === true);
  tell(`the pattern ${JSON.stringify(source)} of a class cannot be read: ${compiled.error}`);
  return false;
}
