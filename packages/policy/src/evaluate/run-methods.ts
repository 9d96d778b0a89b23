import type { Bundle, Value } from "../syntax/ast.ts";
import type { BundleCaller, BundleRun } from "./bundle-run.ts";
import { evaluateValue } from "./evaluate-value.ts";
import { type EvaluationContext, passes, qualifiedName } from "./evaluation-state.ts";
import { expandText, resolveName } from "./expand-text.ts";
import { reportArgumentCount, reportMissingBundle, skippedNote } from "./missing-bundle.ts";
import { isUnresolved, type PolicyValue, scalar } from "./policy-value.ts";
import { promiseIdentity } from "./promise-identity.ts";
import { changesNothing, defineOutcome } from "./promise-outcome.ts";
import type { PromiseIteration } from "./run-promise.ts";
import { wholeListReference } from "./text-template.ts";

/** A `methods` promise runs another bundle, at most once for the same bundle and arguments. */

/** @returns whether the bundle has run, in this call or an earlier one */
export function runMethod(iteration: PromiseIteration, run: BundleRun, callBundle: BundleCaller): boolean {
  const called = iteration.attributes.get("usebundle")?.value ?? iteration.promise.promiser;
  return runCall({ called, context: iteration.context }, iteration, run, callBundle);
}

export interface CalledBundle {
  readonly called: Value;
  readonly context: EvaluationContext;
  /** Set for a default bundle that the policy does not name. Such a bundle has no guests, so it may be missing. */
  readonly isImplicit?: boolean;
}

export function runCall(
  { called, context, isImplicit = false }: CalledBundle,
  iteration: PromiseIteration,
  run: BundleRun,
  callBundle: BundleCaller,
): boolean {
  const name = bundleName(called, context, iteration);
  const args = called.kind === "call" ? called.args.map((argument) => argumentValue(argument, context)) : [];
  const waiting = name === undefined || args.some((argument) => argument === undefined || isUnresolved(argument));
  if (waiting && context.pass < passes) return false;
  const bundle = isImplicit ? lookUp(name ?? "", context) : bundleToRun(name, called, context);
  if (name === undefined || bundle === undefined || args.some((argument) => argument === undefined)) return false;
  const known = args.filter((argument) => argument !== undefined);
  const key = promiseIdentity("methods", run.scope, iteration);
  if (run.sink.done.has(key)) return true;
  run.sink.done.add(key);
  if (changesNothing(iteration)) {
    reportNotRun(name, iteration);
    defineOutcome(iteration, run, "failed");
    return true;
  }
  const inherits = isTrue(iteration, "inherit");
  const { results, isKept } = callBundle({
    bundle,
    args: known,
    depth: run.depth + 1,
    ...(inherits ? { inherited: run.classes } : {}),
  });
  if (!isKept) run.outcome.isKept = false;
  storeResults(iteration, results);
  defineOutcome(iteration, run, isKept ? "kept" : "done");
  return true;
}

function reportNotRun(name: string, { promise, context }: PromiseIteration): void {
  const message = `the bundle ${name} is not run, because this promise's action_policy is warn-only: its guests are not promised`;
  context.state.findings.add("POLICY_BUNDLE_NOT_RUN", promise.position, message, { severity: "info" });
}

function bundleName(called: Value, context: EvaluationContext, iteration: PromiseIteration): string | undefined {
  if (called.kind === "call") return expandText(called.name.text, context);
  if (called === iteration.promise.promiser) return iteration.promiser;
  const value = evaluateValue(called, context);
  return value?.kind === "scalar" ? value.text : undefined;
}

/** `@(list)` passes the whole list, even if quoted. An argument unresolved in the last pass stays as written. */
function argumentValue(argument: Value, context: EvaluationContext): PolicyValue | undefined {
  const listName =
    argument.kind === "string" && argument.text.startsWith("@")
      ? wholeListReference(expandText(argument.text, context))
      : undefined;
  const value =
    listName === undefined ? evaluateValue(argument, context) : resolveName(expandText(listName, context), context);
  return value ?? (context.pass < passes ? undefined : rawValue(argument));
}

function rawValue(argument: Value): PolicyValue | undefined {
  if (argument.kind === "string") return scalar(argument.text);
  return argument.kind === "variable" ? scalar(argument.raw) : undefined;
}

function lookUp(name: string, { state, bundle }: EvaluationContext): Bundle | undefined {
  return state.bundles.get(qualifiedName(name, bundle.namespace));
}

function bundleToRun(name: string | undefined, called: Value, context: EvaluationContext): Bundle | undefined {
  const { state } = context;
  if (name === undefined) {
    // This is only a warning, because cf-agent may know the variable, for example from a module.
    const message = `the name of this promise's bundle is not known; ${skippedNote}`;
    state.findings.add("POLICY_UNDEFINED_BUNDLE", called.position, message, { severity: "warning" });
    return undefined;
  }
  const bundle = lookUp(name, context);
  if (bundle === undefined) reportMissingBundle(name, "this promise", called.position, state);
  const isBare = (called.kind === "name" || called.kind === "string") && called.text === name;
  if (bundle === undefined || !isBare || bundle.parameters.length === 0 || called === context.promise?.promiser)
    return bundle;
  reportArgumentCount(bundle, "this promise passes none", called.position, false, state);
  return undefined;
}

function isTrue(iteration: PromiseIteration, name: string): boolean {
  const attribute = iteration.attributes.get(name);
  const value = attribute === undefined ? undefined : evaluateValue(attribute.value, iteration.context);
  return value?.kind === "scalar" && /^(?:true|yes|on)$/i.test(value.text);
}

function storeResults(iteration: PromiseIteration, results: ReadonlyMap<string, string>): void {
  const attribute = iteration.attributes.get("useresult");
  const value = attribute === undefined ? undefined : evaluateValue(attribute.value, iteration.context);
  if (value?.kind !== "scalar") return;
  for (const [index, text] of results) {
    iteration.context.state.variables.set(
      { name: value.text, indices: [index] },
      iteration.context.scope,
      scalar(text),
    );
  }
}
