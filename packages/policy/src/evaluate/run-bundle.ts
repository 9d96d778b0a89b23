import { runEnvironment } from "../guest-environments/environment-promises.ts";
import type { Attribute, Bundle, Section } from "../syntax/ast.ts";
import { heedAborts } from "./abort-classes.ts";
import type { BundleCall, BundleResult, BundleRun, RunSink } from "./bundle-run.ts";
import { ClassScope } from "./class-table.ts";
import { withDefaultBodies } from "./default-bodies.ts";
import { evaluateValue } from "./evaluate-value.ts";
import { evaluationLimits } from "./evaluation-budget.ts";
import { type EvaluationContext, type EvaluationState, passes } from "./evaluation-state.ts";
import { nameGuests } from "./name-guests.ts";
import { type NamedTexts, withText } from "./named-texts.ts";
import { passDoubtOn } from "./pass-doubt-on.ts";
import { mayPass, notePassingGuests } from "./passing-guests.ts";
import { absolutePath, directoryOf } from "./policy-path.ts";
import type { PolicyValue } from "./policy-value.ts";
import { defineOutcome } from "./promise-outcome.ts";
import { runClass } from "./run-classes.ts";
import { runDefault } from "./run-defaults.ts";
import { runLeft } from "./run-left.ts";
import { runMethod } from "./run-methods.ts";
import { type PromiseRound, runPromise } from "./run-promise.ts";
import { runReport } from "./run-reports.ts";
import { runService } from "./run-services.ts";
import { runVariable } from "./run-vars.ts";

/**
 * Runs a bundle in three passes. Each pass follows CFEngine's normal order: variables, classes, variables again because
 * they may depend on the classes, then the other promise types. A promise sees later definitions in the next pass.
 * Guests and networks are collected only in the last pass, when as much as possible is resolved.
 */

/** Order of the promise types within a pass. */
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

/**
 * Runs a bundle with its arguments. Scalars, lists and data containers persist between calls of a bundle; array
 * elements and arguments do not.
 */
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
  if (run.outcome.isAborted && run.outcome.cameToGuests) {
    run.outcome.isAborted = false;
    runSections(run, "guest_environments", passes);
  }
  notePassingGuests(run);
  state.hearsay(() => nameGuests({ ...run, depth: 0 }, contextOf(run, passes), "behind conditions"));
  restore();
  return { results: run.results, isKept: run.outcome.isKept };
}

function runPass(run: BundleRun, pass: number): void {
  const hasClasses = run.bundle.sections.some(({ promiseType }) => promiseType.text === "classes");
  for (const type of pass < passes ? normalOrder : lastOrder) {
    if (run.outcome.isAborted) return;
    if (type === "guest_environments") run.outcome.cameToGuests = true;
    runSections(run, type, pass);
    if (type !== "classes" || !hasClasses) continue;
    runSections(run, "vars", pass);
    runSections(run, "defaults", pass);
  }
}

/** Speculatively evaluates the bundles that only other hosts call, to discover their guests. */
export function nameCalledGuests(state: EvaluationState, sink: RunSink): void {
  state.hearsay(() => {
    // The list grows during the loop, because these bundles call further bundles.
    for (const call of sink.guarded.calls) {
      if (state.budget.exhausted) return;
      const run = newRun(state, sink, call);
      setParameters(run, call.args);
      runSections(run, "vars", passes);
      nameGuests(run, contextOf(run, passes), "all");
    }
  });
}

/** Returns the bundle's qualified name, `namespace:name`, with `__main__` mapped to `main`. */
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

function specialsOf(bundle: Bundle, scope: string, { places, facts }: EvaluationState): NamedTexts | undefined {
  const file = absolutePath(bundle.position.file, places);
  const texts = {
    "this.bundle": scope.slice(scope.indexOf(":") + 1),
    "this.namespace": bundle.namespace,
    "this.promise_filename": file,
    "this.promise_dirname": directoryOf(file),
    ...(facts.user && { "this.promiser_uid": String(facts.user.uid), "this.promiser_gid": String(facts.user.gid) }),
  };
  let specials: NamedTexts | undefined;
  for (const [name, text] of Object.entries(texts)) specials = withText(specials, name, text);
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
  const outcome = { isKept: true, isAborted: false, cameToGuests: false };
  return { state, sink, bundle, scope, specials, classes, depth, results: new Map(), earlyGuests: new Map(), outcome };
}

function runSection(run: BundleRun, section: Section, type: RunType, context: EvaluationContext, scope: string): void {
  const { state } = run;
  const isGuest = type === "guest_environments";
  const actOn = (round: PromiseRound) => {
    if (dependenciesKept(round, run.sink) || isGuest) act(run, type, round, scope);
  };
  for (const written of section.promises) {
    if (state.budget.exhausted || run.outcome.isAborted) return;
    if (isGuest && context.pass < passes && !mayPass(written)) continue;
    const promise = withDefaultBodies(written, type, state);
    // A guest with unresolved variables is not deferred, so that it is reported instead of silently skipped.
    const doubt = state.doubts.metBy(() => runPromise(promise, context, bodyAttributes, actOn, !isGuest));
    if (doubt !== undefined) passDoubtOn(doubt, type, promise, context);
  }
}

function runGuest(round: PromiseRound, run: BundleRun): void {
  run.outcome.isKept = false;
  if (round.context.pass < passes) {
    run.earlyGuests.set(round.promiser, round);
    return;
  }
  run.earlyGuests.delete(round.promiser);
  runEnvironment(round, run.scope, run.sink);
}

function act(run: BundleRun, type: RunType, round: PromiseRound, scope: string): void {
  switch (type) {
    case "meta":
    case "vars":
      runVariable(round, scope);
      if (type === "vars" && round.attributes.has("classes")) defineOutcome(round, run, "kept");
      break;
    case "classes":
      for (const name of runClass(round)) heedAborts(name, round.promise.position, run);
      break;
    case "defaults":
      runDefault(round, scope);
      break;
    case "methods":
      if (!runMethod(round, run, (call) => runBundle(run.state, run.sink, call))) return;
      break;
    case "services":
      if (!runService(round, run, (call) => runBundle(run.state, run.sink, call))) return;
      break;
    case "guest_environments":
      runGuest(round, run);
      return;
    case "reports":
      if (!runReport(round, run)) return;
      break;
    default:
      if (!runLeft(type, round, run)) return;
  }
  keepHandle(round.attributes.get("handle"), round, run.sink);
}

function keepHandle(attribute: Attribute | undefined, round: PromiseRound, sink: RunSink): void {
  const handle = attribute === undefined ? undefined : evaluateValue(attribute.value, round.context);
  if (handle?.kind === "scalar") sink.handles.add(handle.text);
}

/**
 * Whether the promises listed in `depends_on` have been kept. For guests, the agent checks dependencies instead,
 * because their outcome is known only when they are applied.
 */
function dependenciesKept(round: PromiseRound, sink: RunSink): boolean {
  const attribute = round.attributes.get("depends_on");
  if (attribute === undefined) return true;
  const value = evaluateValue(attribute.value, round.context);
  const handles =
    value === undefined ? [] : value.kind === "scalar" ? [value.text] : value.kind === "list" ? value.items : [];
  for (const handle of handles) round.context.state.doubts.meet(round.context.state.doubts.handles.get(handle));
  return handles.every((handle) => sink.handles.has(handle) || sink.environmentHandles.has(handle));
}
