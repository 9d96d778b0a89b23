import { compilePattern } from "../functions/pattern.ts";
import { runEnvironment } from "../guest-environments/environment-promises.ts";
import type { Attribute, Bundle, Section } from "../syntax/ast.ts";
import { checkAbortClasses } from "./abort-classes.ts";
import { type Bindings, withBinding } from "./bindings.ts";
import type { BundleCall, BundleResult, BundleRun, RunSink } from "./bundle-run.ts";
import { ClassScope } from "./class-table.ts";
import { withDefaultBodies } from "./default-bodies.ts";
import { mayTurnFalse, recordEarlyPassGuests } from "./early-pass-guests.ts";
import { evaluateValue } from "./evaluate-value.ts";
import { evaluationLimits } from "./evaluation-budget.ts";
import { type EvaluationContext, type EvaluationState, passes } from "./evaluation-state.ts";
import { collectGuardedGuests } from "./guarded-guests.ts";
import { absolutePath, directoryOf } from "./policy-path.ts";
import type { PolicyValue } from "./policy-value.ts";
import { defineOutcome } from "./promise-outcome.ts";
import { propagateUncertainty } from "./propagate-uncertainty.ts";
import { runClass } from "./run-classes.ts";
import { runMethod } from "./run-methods.ts";
import { type PromiseIteration, runPromise } from "./run-promise.ts";
import { runReport } from "./run-reports.ts";
import { runService } from "./run-services.ts";
import { runUnhandled } from "./run-unhandled.ts";
import { runVariable } from "./run-vars.ts";
import { hasReference } from "./text-template.ts";
import { parseVariableName } from "./variable-name.ts";

/**
 * Runs a bundle in three passes. Each pass follows CFEngine's normal order: variables, classes, variables again because
 * they may depend on the classes, then the other promise types. A promise sees later definitions in the next pass.
 * Guests and networks are collected only in the last pass, when as much as possible is resolved.
 */

const normalOrder = [
  "meta",
  "vars",
  "defaults",
  "classes",
  "users",
  "files",
  "packages",
  "guest_environments",
  "methods",
  "processes",
  "services",
  "commands",
  "storage",
  "databases",
  "reports",
] as const;

type RunType = (typeof normalOrder)[number];

/** In the last pass, guests follow all promise types that may define variables or classes for them. */
const lastOrder: readonly RunType[] = normalOrder
  .filter((type): boolean => type !== "guest_environments")
  .toSpliced(-1, 0, "guest_environments");

const bodyAttributes: ReadonlySet<string> = new Set([
  "environment_resources",
  "environment_interface",
  "action",
  "classes",
  "service_method",
]);

/** Scalars, lists and data containers persist between calls of a bundle; array elements and arguments do not. */
export function runBundle(state: EvaluationState, sink: RunSink, call: BundleCall): BundleResult {
  const { bundle, depth } = call;
  const run = newRun(state, sink, call);
  if (depth >= evaluationLimits.bundleDepth) {
    const message = `bundles call each other deeper than ${evaluationLimits.bundleDepth}; ${bundle.name.text} is recursive`;
    state.findings.addFinal("POLICY_BUNDLES_TOO_DEEP", bundle.name.position, message);
    // Stop the whole evaluation, because each calling bundle would recurse to the limit again.
    state.budget.exhaust();
    return { results: run.results, isKept: false };
  }
  state.variables.clearArrays(run.scope);
  const restore = setParameters(run, call.args);
  for (let pass = 1; pass <= passes && !state.budget.exhausted && !run.outcome.isAborted; pass += 1) runPass(run, pass);
  // cf-agent would have acted on the guests before the bundle was aborted.
  if (run.outcome.isAborted && run.outcome.reachedGuests) {
    run.outcome.isAborted = false;
    runSections(run, "guest_environments", passes);
  }
  recordEarlyPassGuests(run);
  state.speculate(() => collectGuardedGuests({ ...run, depth: 0 }, contextOf(run, passes), "behind conditions"));
  restore();
  return { results: run.results, isKept: run.outcome.isKept };
}

function runPass(run: BundleRun, pass: number): void {
  const hasClasses = run.bundle.sections.some(({ promiseType }) => promiseType.text === "classes");
  for (const type of pass < passes ? normalOrder : lastOrder) {
    if (run.outcome.isAborted) return;
    if (type === "guest_environments") run.outcome.reachedGuests = true;
    runSections(run, type, pass);
    if (type !== "classes" || !hasClasses) continue;
    runSections(run, "vars", pass);
    runSections(run, "defaults", pass);
  }
}

/** Speculatively evaluates the bundles that only other hosts call, to discover their guests. */
export function collectGuestsOfGuardedCalls(state: EvaluationState, sink: RunSink): void {
  state.speculate(() => {
    // The list grows during the loop, because these bundles call further bundles.
    for (const call of sink.guarded.calls) {
      if (state.budget.exhausted) return;
      const run = newRun(state, sink, call);
      setParameters(run, call.args);
      runSections(run, "vars", passes);
      collectGuardedGuests(run, contextOf(run, passes), "all");
    }
  });
}

export function scopeOf(bundle: Bundle): string {
  return `${bundle.namespace}:${bundle.name.text === "__main__" ? "main" : bundle.name.text}`;
}

/** @returns a function that restores the previous parameter values, which recursive calls need */
function setParameters({ bundle, state, scope }: BundleRun, args: readonly PolicyValue[]): () => void {
  const names = bundle.parameters.map(({ text }) => ({ name: text, indices: [] }));
  const earlier = names.map((name) => state.variables.find(name, scope));
  const setAll = (values: readonly (PolicyValue | undefined)[]) => {
    for (const [index, name] of names.entries()) {
      const value = values[index];
      if (value === undefined) state.variables.remove(name.name, scope);
      else state.variables.set(name, scope, value);
    }
  };
  setAll(args);
  return () => setAll(earlier);
}

export function runSections(run: BundleRun, type: RunType, pass: number): void {
  const scope = type === "meta" ? `${run.scope}_meta` : run.scope;
  for (const section of run.bundle.sections) {
    if (section.promiseType.text === type) runSection(run, section, type, contextOf(run, pass), scope);
  }
}

function contextOf(run: BundleRun, pass: number): EvaluationContext {
  const { state, bundle, scope, classes, specials } = run;
  return { state, bundle, scope, classes, specials, pass };
}

function specialsOf(bundle: Bundle, scope: string, { places, facts }: EvaluationState): Bindings | undefined {
  const file = absolutePath(bundle.position.file, places);
  const texts = {
    "this.bundle": scope.slice(scope.indexOf(":") + 1),
    "this.namespace": bundle.namespace,
    "this.promise_filename": file,
    "this.promise_dirname": directoryOf(file),
    ...(facts.user && { "this.promiser_uid": String(facts.user.uid), "this.promiser_gid": String(facts.user.gid) }),
  };
  let specials: Bindings | undefined;
  for (const [name, text] of Object.entries(texts)) specials = withBinding(specials, name, text);
  return specials;
}

export function newRun(
  state: EvaluationState,
  sink: RunSink,
  { bundle, inherited, depth }: Omit<BundleCall, "args">,
): BundleRun {
  const scope = scopeOf(bundle);
  const specials = specialsOf(bundle, scope, state);
  const classes = new ClassScope(inherited);
  const outcome = { isKept: true, isAborted: false, reachedGuests: false };
  return { state, sink, bundle, scope, specials, classes, depth, results: new Map(), earlyGuests: new Map(), outcome };
}

function runSection(run: BundleRun, section: Section, type: RunType, context: EvaluationContext, scope: string): void {
  const { state } = run;
  const isGuest = type === "guest_environments";
  const executeIteration = (iteration: PromiseIteration) => {
    if (dependenciesKept(iteration, run.sink) || isGuest) execute(run, type, iteration, scope);
  };
  for (const written of section.promises) {
    if (state.budget.exhausted || run.outcome.isAborted) return;
    if (isGuest && context.pass < passes && !mayTurnFalse(written)) continue;
    const promise = withDefaultBodies(written, type, state);
    // A guest with unresolved variables is not deferred, so that it is reported instead of silently skipped.
    const uncertainty = state.uncertainties.recordedDuring(() =>
      runPromise(promise, context, bodyAttributes, executeIteration, !isGuest),
    );
    if (uncertainty !== undefined) propagateUncertainty(uncertainty, type, promise, context);
  }
}

function runGuest(iteration: PromiseIteration, run: BundleRun): void {
  run.outcome.isKept = false;
  if (iteration.context.pass < passes) {
    run.earlyGuests.set(iteration.promiser, iteration);
    return;
  }
  run.earlyGuests.delete(iteration.promiser);
  runEnvironment(iteration, run.scope, run.sink);
}

function execute(run: BundleRun, type: RunType, iteration: PromiseIteration, scope: string): void {
  switch (type) {
    case "meta":
    case "vars":
      runVariable(iteration, scope);
      if (type === "vars" && iteration.attributes.has("classes")) defineOutcome(iteration, run, "kept");
      break;
    case "classes":
      for (const name of runClass(iteration)) checkAbortClasses(name, iteration.promise.position, run);
      break;
    case "defaults":
      runDefault(iteration, scope);
      break;
    case "methods":
      if (!runMethod(iteration, run, (call) => runBundle(run.state, run.sink, call))) return;
      break;
    case "services":
      if (!runService(iteration, run, (call) => runBundle(run.state, run.sink, call))) return;
      break;
    case "guest_environments":
      runGuest(iteration, run);
      return;
    case "reports":
      if (!runReport(iteration, run)) return;
      break;
    default:
      if (!runUnhandled(type, iteration, run)) return;
  }
  keepHandle(iteration.attributes.get("handle"), iteration, run.sink);
}

function keepHandle(attribute: Attribute | undefined, iteration: PromiseIteration, sink: RunSink): void {
  const handle = attribute === undefined ? undefined : evaluateValue(attribute.value, iteration.context);
  if (handle?.kind === "scalar") sink.handles.add(handle.text);
}

/** For guests, the agent checks `depends_on` instead, because their outcome is known only when they are applied. */
function dependenciesKept(iteration: PromiseIteration, sink: RunSink): boolean {
  const attribute = iteration.attributes.get("depends_on");
  if (attribute === undefined) return true;
  const value = evaluateValue(attribute.value, iteration.context);
  const handles =
    value === undefined ? [] : value.kind === "scalar" ? [value.text] : value.kind === "list" ? value.items : [];
  for (const handle of handles)
    iteration.context.state.uncertainties.record(iteration.context.state.uncertainties.handles.get(handle));
  return handles.every((handle) => sink.handles.has(handle) || sink.environmentHandles.has(handle));
}

/** Sets a variable if it has no value, or if its value or an item fully matches `if_match_regex`. */
function runDefault(iteration: PromiseIteration, scope: string): void {
  const { context, promiser, attributes } = iteration;
  if (hasReference(promiser)) return;
  const present = context.state.variables.find(parseVariableName(promiser), scope);
  const attribute = attributes.get("if_match_regex");
  const source = attribute === undefined ? undefined : evaluateValue(attribute.value, context);
  const texts = present?.kind === "scalar" ? [present.text] : present?.kind === "list" ? present.items : [];
  const isUnset = present === undefined || (present.kind === "list" && texts.length === 0);
  if (isUnset || (source?.kind === "scalar" && isMatch(source.text))) runVariable(iteration, scope);

  function isMatch(pattern: string): boolean {
    const compiled = compilePattern(pattern, () => void context.state.budget.takeSteps(1));
    return compiled.ok && texts.some((text) => compiled.pattern.matchesWhole(text) === true);
  }
}
