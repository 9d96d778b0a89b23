/** A guest that depends on a value Berth cannot compute could be missing or different, so it gets a diagnostic. */

import type { Diagnostic } from "@berth/model";
import { canonify } from "../hard-classes/canonify.ts";
import type { Bundle, PolicyFile, PolicyPromise } from "../syntax/ast.ts";
import { controlContext } from "./control-context.ts";
import { evaluateValue } from "./evaluate-value.ts";
import { type EvaluationContext, type EvaluationState, qualifiedName } from "./evaluation-state.ts";
import { inputBodies } from "./policy-inputs.ts";
import { bodyGuardHolds } from "./resolve-body.ts";
import { runPromise } from "./run-promise.ts";
import type { Uncertainty } from "./uncertainties.ts";
import { qualifiedScope } from "./variable-table.ts";

/** Marks the classes or variables that a promise defines as uncertain, or warns if the promise leads to guests. */
export function propagateUncertainty(
  uncertainty: Uncertainty,
  type: string,
  promise: PolicyPromise,
  context: EvaluationContext,
): void {
  const { state, scope, bundle } = context;
  if (type === "classes") {
    for (const name of promisersOf(promise, context)) state.uncertainties.classes.set(canonify(name), uncertainty);
  } else if (type === "vars" || type === "defaults") {
    for (const name of promisersOf(promise, context).map((text) => state.variableName(text)))
      state.uncertainties.variables.set(`${qualifiedScope(name, scope)}.${name.name}`, uncertainty);
  } else if (type === "guest_environments" || (type === "methods" && callsGuests(promise, bundle, state, new Set()))) {
    warnOfUncertainty(uncertainty, promise.position, state);
  }
}

function warnOfUncertainty(
  uncertainty: Uncertainty,
  position: Uncertainty["position"],
  { findings }: EvaluationState,
): void {
  const message = `this depends on ${uncertainty.what}${uncertainty.fault ? "" : ": cf-agent and Berth may disagree on which guests are promised"}`;
  const { code, severity } = uncertainty.fault ?? { code: "POLICY_OUTCOME_UNKNOWN", severity: "warning" };
  const related = [{ position: uncertainty.position, message: "what it depends on" }];
  findings.add(code, position, message, { severity, related });
}

const notCalled = /^POLICY_(?:FUNCTION_NOT_AVAILABLE|COMMANDS_NOT_ALLOWED|NETWORK_NOT_ALLOWED)$/;

/** Skipped calls in inputs without guests, such as CFEngine's inventory, concern only cf-agent and become `info`. */
export function withQuietInputs(
  diagnostics: readonly Diagnostic[],
  files: readonly PolicyFile[],
): readonly Diagnostic[] {
  const inputs = files
    .slice(1)
    .filter(({ blocks }) => !blocks.some((block) => block.kind === "bundle" && hasGuests(block)));
  const quiet = new Set(inputs.map(({ position }) => position.file));
  return diagnostics.map((each) =>
    notCalled.test(each.code) && quiet.has(each.position.file) ? { ...each, severity: "info" } : each,
  );
}

/** `inputs` and `bundlesequence` decide which guests are evaluated at all. */
export function warnOfUncertainControls(files: readonly PolicyFile[], state: EvaluationState): void {
  for (const body of inputBodies(files)) {
    const context = controlContext(body, state);
    for (const attribute of body.attributes.filter(({ name }) => /^(?:inputs|bundlesequence)$/.test(name.text))) {
      const evaluate = () => bodyGuardHolds(attribute, context) && evaluateValue(attribute.value, context);
      const uncertainty = state.findings.withoutFindings(() => state.uncertainties.recordedDuring(evaluate));
      if (uncertainty !== undefined) warnOfUncertainty(uncertainty, attribute.position, state);
    }
  }
}

function promisersOf({ promiser, position }: PolicyPromise, context: EvaluationContext): readonly string[] {
  if (!/^[^[]*\$/.test(promiser.text)) return [promiser.text];
  const names: string[] = [];
  const bare = { kind: "promise" as const, position, promiser, attributes: [] };
  runPromise(bare, context, new Set(), (iteration) => names.push(iteration.promiser));
  return names;
}

function callsGuests(promise: PolicyPromise, caller: Bundle, state: EvaluationState, seen: Set<Bundle>): boolean {
  const called = promise.attributes.find(({ name }) => name.text === "usebundle")?.value ?? promise.promiser;
  const name = called.kind === "call" ? called.name.text : "text" in called ? called.text : "$";
  // A bundle name that contains a variable could expand to any name.
  if (name.includes("$")) return [...state.bundles.values()].some(hasGuests);
  const bundle = state.bundles.get(qualifiedName(name, caller.namespace));
  if (bundle === undefined || seen.has(bundle)) return false;
  seen.add(bundle);
  const methods = bundle.sections.filter(({ promiseType }) => promiseType.text === "methods");
  return (
    hasGuests(bundle) || methods.some(({ promises }) => promises.some((each) => callsGuests(each, bundle, state, seen)))
  );
}

function hasGuests({ sections }: Bundle): boolean {
  return sections.some(({ promiseType }) => promiseType.text === "guest_environments");
}
