/**
 * Evaluates function calls. Names, argument counts and literal arguments were checked statically, so only computed
 * arguments are checked here. As in CFEngine, a call with an unresolved variable in its arguments is deferred to a
 * later pass.
 */
import { argumentProblem } from "../functions/argument-problem.ts";
import { functionTable } from "../functions/function-table.ts";
import type {
  Argument,
  FunctionContext,
  FunctionResult,
  Parameter,
  PolicyFunction,
} from "../functions/function-types.ts";
import { canonify } from "../hard-classes/canonify.ts";
import type { Bundle, Call, Value } from "../syntax/ast.ts";
import { withBinding } from "./bindings.ts";
import { classHolds } from "./class-holds.ts";
import { type EvaluationContext, qualifiedName } from "./evaluation-state.ts";
import { resolveName } from "./expand-text.ts";
import { isUnresolved, type PolicyValue, scalar } from "./policy-value.ts";
import { hasReference } from "./text-template.ts";
import { parseVariableName } from "./variable-name.ts";
import type { ArrayElement } from "./variable-table.ts";

export type ValueEvaluator = (value: Value, context: EvaluationContext) => PolicyValue | undefined;

/** @returns the function's result, or `undefined` if the call failed or was deferred */
export function callFunction(call: Call, context: EvaluationContext, evaluate: ValueEvaluator): FunctionResult {
  const called = functionTable.get(call.name.text);
  if (called === undefined || !context.state.budget.takeSteps(1)) return undefined;
  const args = argumentsOf(call, called, context, evaluate);
  if (args === undefined) return undefined;
  if (args.some((argument, index) => !checkArgument(parameterAt(called, index), argument, call.name.text, context)))
    return called.returns === "class" ? false : undefined;
  if (called.absent !== undefined)
    context.state.uncertainties.record({
      what: `${call.name.text}, which is not available here`,
      position: call.position,
    });
  if (call.name.text === "usemodule" && !context.state.allowCommands)
    context.state.uncertainties.module ??= {
      what: "a class that a module may define, which does not run without allow_execresult",
      position: call.position,
    };
  const apply = () => called.apply(args, functionContext(context, evaluate), call.position);
  const result = context.state.calls.getOrCall(call.name.text, args, context.state.findings, apply);
  context.state.budget.takeCharacters(lengthOf(result));
  return result === noValue ? undefined : result;
}

/** Placeholder for an `ifelse` branch whose call failed. The failure matters only if that branch is selected. */
const noValue = scalar("");

function isBranch({ name, args }: Call, index: number): boolean {
  return name.text === "ifelse" && (index % 2 === 1 || index === args.length - 1);
}

function parameterAt({ parameters }: PolicyFunction, index: number): Parameter | undefined {
  return parameters[Math.min(index, parameters.length - 1)];
}

function argumentsOf(
  call: Call,
  called: PolicyFunction,
  context: EvaluationContext,
  evaluate: ValueEvaluator,
): readonly Argument[] | undefined {
  const args: Argument[] = [];
  for (const source of call.args) {
    const type = parameterAt(called, args.length)?.type;
    const value =
      type === "lazy" ? scalar("") : (evaluate(source, context) ?? (isBranch(call, args.length) ? noValue : undefined));
    if (value === undefined || (called.takesUnresolved !== true && isUnknown(value))) return undefined;
    // As observed in CFEngine, `or(splitstring(...))` receives each list item as a separate argument.
    const isSpread = value.kind === "list" && type === "class";
    for (const each of isSpread ? value.items.map((item) => scalar(item)) : [value])
      args.push({ text: each.kind === "scalar" ? each.text : "", value: each, position: source.position, source });
  }
  return args;
}

/** Returns the characters to charge to the budget. List items were already charged when they were built. */
function lengthOf(result: FunctionResult): number {
  return typeof result === "object" && result.kind === "scalar" ? result.text.length : 0;
}

/** As observed in CFEngine, `$(x)` in a string defers the call, but `@(list)` in a string does not. */
function isUnknown(value: PolicyValue): boolean {
  return value.kind === "scalar" ? hasReference(value.text) : isUnresolved(value);
}

function checkArgument(
  parameter: Parameter | undefined,
  argument: Argument,
  name: string,
  context: EvaluationContext,
): boolean {
  const problem = parameter && argumentProblem(parameter, argument.value);
  if (problem === undefined) return true;
  context.state.findings.add("POLICY_ARGUMENT_TYPE", argument.position, `${name}: ${problem}`, { severity: "warning" });
  return false;
}

/** Number of regular expression steps that are charged as one step of the evaluation budget. */
const patternStepsPerStep = 30;

function functionContext(context: EvaluationContext, evaluate: ValueEvaluator): FunctionContext {
  const { state } = context;
  /** A function that takes a variable name sees the whole list, even while the promise iterates over `$(name)`. */
  const byName = context.bindings === undefined ? context : { ...context, bindings: undefined };
  return {
    facts: state.facts,
    world: state.world,
    allowCommands: state.allowCommands,
    holds: (expression, position) => classHolds(expression, context, position),
    classNames: () => [
      ...state.classes.searched(),
      ...context.classes.names().map((name) => qualifiedName(name, context.bundle.namespace).replace(/^default:/, "")),
    ],
    variable: (name) => resolveName(name, byName),
    arrayElements: (name) => state.variables.elements(parseVariableName(name), context.scope),
    variableNames: () => state.variables.names(),
    bundleNames: () => [...state.bundles.keys()].reverse(),
    tagsOf: (kind, name) => tagsOf(kind, name, context),
    setArray: (name, elements) => setArray(name, elements, context),
    defineClass: (name) => state.classes.define(canonify(name), context.bundle.namespace),
    expandLazily: (source, names) => expandLazily(source, names, context, evaluate),
    spend: (patternSteps) => void state.budget.takeSteps(Math.ceil(patternSteps / patternStepsPerStep)),
    recordUncertainty: (what, position, fault) =>
      state.uncertainties.record({ what, position, ...(fault && { fault }) }),
    fail: (code, message, position, severity = "error") => state.findings.add(code, position, message, { severity }),
  };
}

function tagsOf(
  kind: "variable" | "class" | "bundle",
  name: string,
  context: EvaluationContext,
): readonly string[] | undefined {
  const { state, scope, classes, bundle } = context;
  if (kind === "variable") return state.variables.tagsOf(parseVariableName(name), scope);
  if (kind === "class") return state.classes.tagsOf(name, bundle.namespace, classes);
  const found = state.bundles.get(qualifiedName(name, bundle.namespace));
  return found === undefined ? undefined : bundleTags(found, context);
}

/** Returns the `tags` of a bundle's `meta` section. The bundle need not have run. */
function bundleTags(bundle: Bundle, context: EvaluationContext): readonly string[] {
  const name = bundle.name.text === "__main__" ? "main" : bundle.name.text;
  const tags = context.state.variables.find({ name: "tags", indices: [] }, `${bundle.namespace}:${name}_meta`);
  return tags?.kind === "list" ? tags.items : tags?.kind === "scalar" ? [tags.text] : [];
}

function setArray(name: string, elements: readonly ArrayElement[], { state, scope }: EvaluationContext): void {
  const parsed = parseVariableName(name);
  for (const { indices, value } of elements)
    state.variables.set({ ...parsed, indices: [...parsed.indices, ...indices] }, scope, value, ["source=function"]);
}

function expandLazily(
  source: Value,
  names: Readonly<Record<string, string>>,
  context: EvaluationContext,
  evaluate: ValueEvaluator,
): string | undefined {
  if (!context.state.budget.takeSteps(1)) return undefined;
  const named = Object.entries(names).reduce((all, [name, text]) => withBinding(all, name, text), context.bindings);
  const value = evaluate(source, { ...context, bindings: named });
  return value?.kind === "scalar" ? value.text : undefined;
}
