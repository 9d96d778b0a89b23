import { parseLenientInteger, parseReal, printInteger, printReal } from "../functions/number-text.ts";
import type { Attribute } from "../syntax/ast.ts";
import { evaluateValue } from "./evaluate-value.ts";
import { expandText, resolveName } from "./expand-text.ts";
import { parseJson } from "./json-value.ts";
import { data, isUnresolved, list, type PolicyType, type PolicyValue, scalar } from "./policy-value.ts";
import { type PromiseIteration, tagsOf } from "./run-promise.ts";
import { hasReference, wholeListReference } from "./text-template.ts";
import { isLegalVariableName } from "./variable-name.ts";
import { qualifiedScope } from "./variable-table.ts";

const types: readonly PolicyType[] = ["string", "int", "real", "slist", "ilist", "rlist", "data"];

export function valueAttribute(attributes: ReadonlyMap<string, Attribute>): [PolicyType, Attribute] | undefined {
  for (const type of types) {
    const attribute = attributes.get(type);
    if (attribute !== undefined) return [type, attribute];
  }
  return undefined;
}

export function runVariable(iteration: PromiseIteration, scope: string): void {
  const { context, promiser, promise } = iteration;
  const typed = valueAttribute(iteration.attributes);
  if (typed === undefined || hasReference(promiser)) return;
  if (!isLegalVariableName(promiser)) {
    context.state.findings.add(
      "POLICY_INVALID_VARIABLE_NAME",
      promise.position,
      `${JSON.stringify(promiser)} cannot be a variable's name`,
      { severity: "warning", hint: promiser.replace(/[^a-zA-Z0-9_]/g, "_") },
    );
    return;
  }
  const name = context.state.variableName(promiser);
  const owningScope = qualifiedScope(name, scope);
  if (owningScope !== scope && context.state.bundles.has(owningScope)) {
    const message = `${promiser} belongs to another bundle, which alone can define it: this promise does nothing`;
    context.state.findings.add("POLICY_INVALID_VARIABLE_NAME", promise.position, message, { severity: "warning" });
    return;
  }
  const policy = redefinitionPolicy(iteration);
  const earlier = context.state.variables.find(name, scope);
  if (policy === "constant" && earlier !== undefined && !isUnresolved(earlier)) return;
  const [type, attribute] = typed;
  const value = typedValue(type, attribute, iteration);
  if (value === undefined) return;
  const kept = policy === "ifdefined" ? withoutUnknownLists(value) : value;
  context.state.variables.set(name, scope, kept, tagsOf(iteration));
}

/** `free` (the default) overwrites, `constant` keeps the first value, and `ifdefined` omits undefined lists. */
function redefinitionPolicy(iteration: PromiseIteration): string {
  const policy = iteration.attributes.get("policy");
  const value = policy === undefined ? undefined : evaluateValue(policy.value, iteration.context);
  return value?.kind === "scalar" ? value.text : "free";
}

function withoutUnknownLists(value: PolicyValue): PolicyValue {
  if (value.kind !== "list") return value;
  return list(
    value.items.filter((item) => wholeListReference(item) === undefined),
    value.type,
  );
}

function typedValue(type: PolicyType, attribute: Attribute, iteration: PromiseIteration): PolicyValue | undefined {
  const { context } = iteration;
  const { value } = attribute;
  if (type === "data") return dataValue(attribute, iteration);
  const evaluated = evaluateValue(value, context);
  if (evaluated === undefined) return undefined;
  if (type === "string" || type === "int" || type === "real") {
    return evaluated.kind === "scalar"
      ? scalarOf(type, evaluated.text, attribute, iteration)
      : mismatch(type, attribute, iteration);
  }
  if (evaluated.kind === "scalar") return mismatch(type, attribute, iteration);
  return evaluated.kind === "list" ? list(evaluated.items, type) : mismatch(type, attribute, iteration);
}

function mismatch(type: PolicyType, attribute: Attribute, iteration: PromiseIteration): undefined {
  const message = `${iteration.promiser} is declared as ${type}, but this value is ${isListType(type) ? "not a list" : "a list or container"}`;
  return withoutValue("POLICY_TYPE_MISMATCH", message, attribute, iteration);
}

/** As in CFEngine, an invalid value leaves the variable undefined and evaluation continues. */
function withoutValue(code: string, message: string, { value }: Attribute, { context }: PromiseIteration): undefined {
  context.state.findings.add(code, value.position, `${message}: it stays undefined`, { severity: "warning" });
  return undefined;
}

function isListType(type: PolicyType): boolean {
  return type === "slist" || type === "ilist" || type === "rlist";
}

/** Numbers are stored as CFEngine prints them: `1k` is `1000`, the real `1.5` is `1.500000`. */
function scalarOf(
  type: "string" | "int" | "real",
  text: string,
  attribute: Attribute,
  iteration: PromiseIteration,
): PolicyValue | undefined {
  if (type === "string" || hasReference(text)) return scalar(text, type);
  const number = type === "int" ? parseLenientInteger(text) : parseReal(text);
  if (number !== undefined) {
    // CFEngine represents `inf` as this number.
    if (!Number.isFinite(number)) return scalar("999999999", type);
    return scalar(type === "int" ? printInteger(number) : printReal(number), type);
  }
  const message = `${iteration.promiser} must be ${type === "int" ? "a whole number" : "a number"}, not ${JSON.stringify(text)}`;
  return withoutValue("POLICY_TYPE_MISMATCH", message, attribute, iteration);
}

function dataValue(attribute: Attribute, iteration: PromiseIteration): PolicyValue | undefined {
  const { context } = iteration;
  const { value } = attribute;
  if (value.kind === "variable" && value.sigil === "@") {
    const found = resolveName(expandText(value.name, context), context);
    return found?.kind === "list" ? data([...found.items]) : found?.kind === "data" ? found : undefined;
  }
  const evaluated = evaluateValue(value, context);
  if (evaluated === undefined || evaluated.kind === "data") return evaluated;
  if (evaluated.kind === "list") return data([...evaluated.items]);
  if (hasReference(evaluated.text)) return undefined;
  const { text } = evaluated;
  const isYaml = /^\s*---\s/.test(text);
  const parsed = (isYaml ? context.state.world.parseYaml?.(text) : undefined) ?? parseJson(text);
  if (parsed.ok) return data(parsed.value);
  return withoutValue("POLICY_INVALID_JSON", `${iteration.promiser}: ${parsed.error}`, attribute, iteration);
}
