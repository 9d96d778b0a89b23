import { canonify } from "../hard-classes/canonify.ts";
import type { PolicyPromise } from "../syntax/ast.ts";
import { lookUpBinding } from "./bindings.ts";
import { evaluationLimits } from "./evaluation-budget.ts";
import type { EvaluationContext } from "./evaluation-state.ts";
import { type JsonValue, jsonAt } from "./json-value.ts";
import { fromJson, type PolicyValue } from "./policy-value.ts";
import { hasReference, type Template, type TemplateReference } from "./text-template.ts";
import { qualifiedScope } from "./variable-table.ts";

/**
 * Variable expansion. A reference to a scalar is replaced by its recursively expanded value. Any other reference
 * (undefined, a list outside an iteration, a data container) stays as written, except that references nested in its
 * name are expanded.
 */

/** Never throws. Once a limit is exceeded, the remaining references stay as written. */
export function expandText(text: string, context: EvaluationContext): string {
  if (!text.includes("$")) return text;
  return expandTemplate(context.state.template(text), context, 0);
}

function expandTemplate(template: Template, context: EvaluationContext, depth: number): string {
  if (template.plain) return template.text;
  let result = "";
  for (const part of template.parts) {
    result += typeof part === "string" ? part : expandReference(part, context, depth);
    if (result.length > evaluationLimits.textLength) return reportTooLong(template, context);
  }
  context.state.budget.takeCharacters(result.length);
  return result;
}

function expandReference(reference: TemplateReference, context: EvaluationContext, depth: number): string {
  if (context.state.budget.exhausted) return reference.raw;
  const name = expandTemplate(reference.name, context, depth);
  const value = resolveName(name, context);
  if (value?.kind !== "scalar") return reference.name.plain ? reference.raw : `$${bracketed(reference, name)}`;
  if (!hasReference(value.text)) return value.text;
  if (depth >= evaluationLimits.referenceDepth) {
    const message = `${reference.raw} expands more than ${evaluationLimits.referenceDepth} levels deep; check for a circular reference`;
    context.state.findings.add("POLICY_EXPANSION_TOO_DEEP", context.bundle.position, message);
    return value.text;
  }
  return expandTemplate(context.state.template(value.text), withoutParameters(context), depth + 1);
}

function bracketed(reference: TemplateReference, name: string): string {
  return reference.bracket === "(" ? `(${name})` : `{${name}}`;
}

/** Drops body parameters from the context. A variable's value was written in a bundle, where they are not in scope. */
function withoutParameters(context: EvaluationContext): EvaluationContext {
  if (context.parameters === undefined) return context;
  const { parameters: _, ...rest } = context;
  return rest;
}

function reportTooLong(template: Template, context: EvaluationContext): string {
  const message = `a string exceeds ${evaluationLimits.textLength} characters when its variables are expanded`;
  context.state.findings.addFinal("POLICY_TEXT_TOO_LONG", context.bundle.position, message);
  context.state.budget.exhaust();
  return template.text;
}

export function resolveName(text: string, context: EvaluationContext): PolicyValue | undefined {
  const parameter = context.parameters?.get(text);
  if (parameter?.kind === "scalar") return parameter;
  const bound = lookUpBinding(context.bindings, text);
  if (bound !== undefined) return { kind: "scalar", type: "string", text: bound };
  if (parameter !== undefined) return parameter;
  const name = context.state.variableName(text);
  if (name.scope === undefined && name.namespace === undefined) {
    if (name.indices.length > 0) {
      const container = context.parameters?.get(name.name);
      if (container?.kind === "data") return memberOf(container.json, name.indices);
    }
    if (name.name === "with" || name.name === "this") return special(name.name, context);
  }
  if (name.scope === "this") return special(`this.${name.name}`, context);
  const { uncertainties } = context.state;
  if (uncertainties.variables.size > 0)
    uncertainties.record(uncertainties.variables.get(`${qualifiedScope(name, context.scope)}.${name.name}`));
  return context.state.variables.find(name, context.scope);
}

function memberOf(json: JsonValue, indices: readonly string[]): PolicyValue | undefined {
  const member = jsonAt(json, indices);
  return member === undefined ? undefined : fromJson(member);
}

function positionVariable(name: string, promise: PolicyPromise | undefined): string | undefined {
  if (promise === undefined) return undefined;
  const { file, line } = promise.position;
  if (name === "this.promise_linenumber") return String(line);
  if (name === "this.handle") return canonify(`promise_${file.slice(file.lastIndexOf("/") + 1)}_${line}`);
  return undefined;
}

function special(name: string, context: EvaluationContext): PolicyValue | undefined {
  const text = lookUpBinding(context.specials, name) ?? positionVariable(name, context.promise);
  return text === undefined ? undefined : { kind: "scalar", type: "string", text };
}
