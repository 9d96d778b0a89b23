import type { FunctionResult } from "../functions/function-types.ts";
import type { Call, ListLiteral, Value } from "../syntax/ast.ts";
import { callFunction } from "./call-function.ts";
import { evaluationLimits } from "./evaluation-budget.ts";
import type { EvaluationContext } from "./evaluation-state.ts";
import { expandText, resolveName } from "./expand-text.ts";
import { isUnresolved, itemsOf, list, type PolicyValue, scalar } from "./policy-value.ts";
import { wholeListReference } from "./text-template.ts";

/** Returns `undefined` if the value is unresolved; a later pass may resolve it. */
export function evaluateValue(value: Value, context: EvaluationContext, depth = 0): PolicyValue | undefined {
  switch (value.kind) {
    case "string":
      return scalar(expandText(value.text, context));
    case "name":
      return scalar(value.text);
    case "variable":
      return value.sigil === "$"
        ? scalar(expandText(value.raw, context))
        : resolveName(expandText(value.name, context), context);
    case "list":
      return evaluateList(value, context, depth);
    case "call":
      return booleanAsString(evaluateCall(value, context, depth));
  }
}

export function evaluateCall(call: Call, context: EvaluationContext, depth = 0): FunctionResult {
  if (!withinDepth(call, context, depth)) return undefined;
  return callFunction(call, context, (value, inner) => evaluateValue(value, inner, depth + 1));
}

function withinDepth(value: Value, context: EvaluationContext, depth: number): boolean {
  if (depth < evaluationLimits.callDepth) return true;
  const message = `calls nest deeper than ${evaluationLimits.callDepth}; put an inner one into a variable`;
  context.state.findings.add("POLICY_CALLS_TOO_DEEP", value.position, message);
  return false;
}

function booleanAsString(result: PolicyValue | boolean | undefined): PolicyValue | undefined {
  return typeof result === "boolean" ? scalar(result ? "any" : "!any") : result;
}

function evaluateList(literal: ListLiteral, context: EvaluationContext, depth: number): PolicyValue | undefined {
  const items: string[] = [];
  for (const element of literal.elements) {
    const texts = element.kind === "list" ? undefined : elementItems(element, context, depth);
    if (texts === undefined) return undefined;
    for (const text of texts) items.push(text);
    if (items.length > evaluationLimits.iterationsPerPromise) return tooLong(literal, context);
  }
  return list(items);
}

function tooLong(literal: ListLiteral, context: EvaluationContext): undefined {
  const message = `this list has more than ${evaluationLimits.iterationsPerPromise} items`;
  context.state.findings.add("POLICY_LIST_TOO_LONG", literal.position, message);
  return undefined;
}

/** `@(list)` and calls are spliced in; an unresolved `@(list)` stays as one item. */
function elementItems(element: Value, context: EvaluationContext, depth: number): readonly string[] | undefined {
  const listName = listReference(element, context);
  if (listName !== undefined) {
    const found = resolveName(expandText(listName, context), context);
    if (found === undefined) return [element.kind === "string" ? expandText(element.text, context) : rawText(element)];
    if (found.kind === "scalar" && isUnresolved(found)) return [found.text];
    return found.kind === "list" ? found.items : notList(expandText(listName, context), found, element, context);
  }
  const value = evaluateValue(element, context, depth);
  return value === undefined ? undefined : stringsIn(value);
}

/** As observed, CFEngine warns, adds a string as one item, and omits a data container or its members. */
function notList(name: string, found: PolicyValue, element: Value, context: EvaluationContext): readonly string[] {
  const isOfContainer = found.kind === "data" || resolveName(name.replace(/\[.*$/s, ""), context)?.kind === "data";
  const items = found.kind === "scalar" && !isOfContainer ? [found.text] : [];
  const kind = found.kind === "data" ? "a container" : "a string";
  const message = `@(${name}) is ${kind}, not a list: it adds ${items.length === 0 ? "nothing here" : "one item"}`;
  const hint = found.kind === "data" ? `getvalues("${name}")` : `"$(${name})"`;
  context.state.findings.add("POLICY_NOT_A_LIST", element.position, message, { severity: "warning", hint });
  return items;
}

function listReference(element: Value, context: EvaluationContext): string | undefined {
  if (element.kind === "variable") return element.sigil === "@" ? element.name : undefined;
  if (element.kind !== "string" || !element.text.startsWith("@")) return undefined;
  return wholeListReference(element.text) ?? wholeListReference(expandText(element.text, context));
}

function rawText(element: Value): string {
  return element.kind === "variable" ? element.raw : element.kind === "string" ? element.text : "";
}

function stringsIn(value: PolicyValue): readonly string[] {
  return value.kind === "scalar" ? [value.text] : (itemsOf(value) ?? []);
}
