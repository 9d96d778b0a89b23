/** Defining a class in `abortclasses` aborts the run, and one in `abortbundleclasses` the current bundle. */
import type { SourcePosition } from "@berth/model";
import { compilePattern } from "../functions/pattern.ts";
import { agentControlItems } from "./agent-control.ts";
import type { BundleRun } from "./bundle-run.ts";
import { evaluateClass } from "./class-holds.ts";
import { ClassScope } from "./class-table.ts";
import type { EvaluationState } from "./evaluation-state.ts";

/** Activates the abort classes. A class that is already defined can abort the run before its first bundle. */
export function activateAbortClasses(state: EvaluationState): void {
  const control = state.bodies.get("agent default:control");
  if (control === undefined) return;
  state.aborts = { run: matcherOf("abortclasses", state), bundle: matcherOf("abortbundleclasses", state) };
  const name = [...state.classes.searched()].map(state.aborts.run).find((each) => each !== undefined);
  if (name !== undefined) abortRun(name, control.position, state);
}

/** Aborts the run or bundle if `name` is an abort class. Must be called for each class that a promise defines. */
export function checkAbortClasses(name: string, position: SourcePosition, { state, outcome, bundle }: BundleRun): void {
  const cause = state.aborts?.run(name);
  if (cause !== undefined) abortRun(cause, position, state);
  if (state.aborts?.bundle(name) === undefined) return;
  outcome.isAborted = true;
  const message = `the class ${name} is one of abortbundleclasses: the bundle ${bundle.name.text} ends here`;
  state.findings.add("POLICY_ABORTED", position, message, { severity: "info" });
}

/** Marks the run as aborted. Evaluation continues so that a plan can still show the skipped changes. */
function abortRun(name: string, position: SourcePosition, state: EvaluationState): void {
  if (state.isAborted) return;
  state.isAborted = true;
  const message = `${name} is defined and listed in abortclasses: later guest and network promises only warn, as with dryrun`;
  state.findings.add("POLICY_ABORTED", position, message, { severity: "warning" });
}

/** Builds a matcher from the attribute's list, whose items are regular expressions or class expressions. */
function matcherOf(attribute: string, state: EvaluationState): (name: string) => string | undefined {
  const items = agentControlItems(attribute, state);
  const patterns = items.map((item) => compilePattern(item)).flatMap((each) => (each.ok ? each.pattern : []));
  const expressions = attribute === "abortclasses" ? items.filter((item) => /\W/.test(item)) : [];
  return (name) =>
    patterns.some((pattern) => pattern.matchesWhole(name) === true)
      ? name
      : expressions.find((text) => evaluateClass(text, state, "default", new ClassScope()));
}
