import type { Diagnostic, EnvironmentPromise, GuestPromise, SourcePosition } from "@berth/model";
import { dependencyFindings } from "../guest-environments/dependencies.ts";
import { hardClasses } from "../hard-classes/hard-classes.ts";
import type { HostFacts } from "../hard-classes/host-facts.ts";
import { systemVariables } from "../hard-classes/system-variables.ts";
import type { PolicyFile } from "../syntax/ast.ts";
import { checkFiles } from "../syntax/check-files.ts";
import { type ParseResult, parsePolicy } from "../syntax/parse-policy.ts";
import { activateAbortClasses } from "./abort-classes.ts";
import { defineAddedClasses, warnOfIgnored } from "./agent-control.ts";
import type { RunSink } from "./bundle-run.ts";
import { bundleSequence, hasEntryPoint } from "./bundle-sequence.ts";
import { cachedWorld } from "./cached-world.ts";
import { checkClassCase } from "./check-class-case.ts";
import { checkSelfReference } from "./check-self-reference.ts";
import { checkValues } from "./check-values.ts";
import { ClassTable } from "./class-table.ts";
import { defineControlVariables, isControlSet } from "./control-context.ts";
import { addEarlyPassGuests } from "./early-pass-guests.ts";
import { evaluationLimits } from "./evaluation-budget.ts";
import { EvaluationState } from "./evaluation-state.ts";
import { type LoadedPolicy, loadPolicy } from "./load-policy.ts";
import { type NotHandledPromises, notHandledPromises } from "./not-handled.ts";
import { loadAugments } from "./policy-augments.ts";
import { absolutePath, directoryOf } from "./policy-path.ts";
import type { PolicyWorld } from "./policy-world.ts";
import { preEvaluate, preEvaluateAll } from "./pre-evaluate.ts";
import { PrintedVariables } from "./printed-variables.ts";
import { warnOfUncertainControls, withQuietInputs } from "./propagate-uncertainty.ts";
import { collectGuestsOfGuardedCalls, runBundle } from "./run-bundle.ts";

export interface EvaluationRequest {
  /** Path of the policy file as the user gave it. Relative paths in `inputs` are resolved against its directory. */
  readonly entryFile: string;
  /** Absolute base directory for a relative {@link entryFile}. @default none: the policy sees its path as given */
  readonly workingDirectory?: string;
  readonly text: string;
  readonly facts: HostFacts;
  readonly world: PolicyWorld;
  /** Additional classes to define, from `-D` and the configuration. */
  readonly extraClasses?: readonly string[];
  /** Classes to undefine, from `-N`. */
  readonly negatedClasses?: readonly string[];
  readonly options?: EvaluationOptions;
}

export interface EvaluationOptions {
  /** Lets `execresult` and `returnszero` run commands. @default false: reading a policy must not change anything */
  readonly allowCommands?: boolean;
  readonly bundleSequence?: readonly string[];
  /**
   * Treats the file as part of a larger policy, as `cf-promises FILE` does: undefined names are only warnings, and no
   * entry point is required.
   * @default false: undefined names are errors
   */
  readonly mayBePart?: boolean;
  /** Called periodically during evaluation. An exception from the callback aborts the evaluation. */
  readonly onProgress?: () => void;
  /** Lets the caller supply files that it has already parsed. @default parsePolicy */
  readonly parse?: (text: string, file: string) => ParseResult;
}

export interface Evaluation {
  /** Guests and networks, in the order in which the policy promises them. */
  readonly promises: readonly EnvironmentPromise[];
  /**
   * Guests behind a class guard, condition or bundle call that is false on this host, as far as their names can be
   * resolved here. This host must leave them to the hosts on which they are promised.
   */
  readonly guarded: readonly GuestPromise[];
  readonly reports: readonly string[];
  /** Promises of types that Berth does not implement, with one entry per type. */
  readonly notHandled: readonly NotHandledPromises[];
  /** Whether the policy tested a class that depends on querying the hypervisors, such as `kvm_host` or `libvirt_9`. */
  readonly asksHypervisors: boolean;
  /** Whether the policy read the time more exactly than to the hour. */
  readonly readsMinute: boolean;
  /** All classes defined at the end of the evaluation, except bundle-scoped classes. */
  readonly classes: ReadonlySet<string>;
  /** Formatted value of each variable, keyed by `namespace:bundle.name`. */
  readonly variables: ReadonlyMap<string, string>;
  /** Diagnostics from parsing, checking and evaluation. If one is an `error`, {@link promises} must not be applied. */
  readonly diagnostics: readonly Diagnostic[];
  readonly sources: ReadonlyMap<string, string>;
}

/**
 * Parses, checks and evaluates a policy for one host. All I/O goes through {@link EvaluationRequest.world}. Never
 * throws and always terminates: exceeding a limit on depth, iterations or string size produces a diagnostic.
 */
export function evaluatePolicy(request: EvaluationRequest): Evaluation {
  const state = newState(request);
  const sink: RunSink = {
    reports: [],
    done: new Set(),
    handles: new Set(),
    environments: new Map(),
    environmentHandles: new Set(),
    earlyPassGuests: new Map(),
    guarded: { guests: new Map(), calls: [], done: new Set() },
  };
  const augments = loadAugments(state);
  const entry = { file: request.entryFile, text: request.text, parse: request.options?.parse ?? parsePolicy };
  const loaded = loadPolicy(state, entry, (bundles) => preEvaluate(state, sink, bundles));
  const part = state.mayBePart ? (hasEntryPoint(loaded.files) ? "entry" : "library") : undefined;
  for (const diagnostic of [
    ...augments.diagnostics,
    ...loaded.diagnostics,
    ...checkFiles(loaded.files, isComplete(loaded), part),
  ])
    state.findings.addDiagnostic(diagnostic);
  checkValues(loaded.files, state.findings);
  checkSelfReference(loaded.files, state.findings);
  warnOfIgnored(loaded.files, state.findings);
  if (isComplete(loaded)) run(request, state, sink, loaded.files);
  const notHandled = notHandledPromises(loaded.files, state.findings);
  const sources = new Map([...loaded.sources, ...augments.sources]);
  const evaluation = {
    promises: [...sink.environments.values()],
    reports: sink.reports,
    notHandled,
    asksHypervisors: state.classes.asksHypervisors,
    readsMinute: state.readsClock || state.classes.asksMinute || state.variables.readsClock,
    classes: state.classes.all(),
    variables: new PrintedVariables(state.variables.all()),
    diagnostics: [...withQuietInputs(state.findings.all(), loaded.files)],
    sources,
  };
  // Guarded guests are evaluated last, because doing so modifies the variable table.
  const guarded = isComplete(loaded) ? guardedGuests(request, state, sink, loaded.files) : [];
  const diagnostics = [
    ...evaluation.diagnostics,
    ...dependencyFindings(evaluation.promises, guarded, state.uncertainties.handles),
  ];
  return { ...evaluation, guarded, diagnostics: inTextOrder(diagnostics, [...sources.keys()]) };
}

function guardedGuests(
  request: EvaluationRequest,
  state: EvaluationState,
  sink: RunSink,
  files: readonly PolicyFile[],
): readonly GuestPromise[] {
  state.speculate(() => {
    for (const { bundle, args } of bundleSequence(state, files, request.options?.bundleSequence, false))
      sink.guarded.calls.push({ bundle, args, depth: 0 });
  });
  collectGuestsOfGuardedCalls(state, sink);
  const held = new Set([...sink.environments.values()].map(({ kind, name }) => `${kind} ${name}`));
  return [...sink.guarded.guests.values()].filter(
    (promise): promise is GuestPromise => promise.kind === "guest" && !held.has(`guest ${promise.name}`),
  );
}

function isComplete(loaded: LoadedPolicy): boolean {
  return !loaded.diagnostics.some(({ severity }) => severity === "error");
}

function inTextOrder(diagnostics: readonly Diagnostic[], files: readonly string[]): readonly Diagnostic[] {
  const order = new Map(files.map((file, index) => [file, index]));
  const fileOf = ({ position }: Diagnostic) => order.get(position.file) ?? files.length;
  return [...diagnostics].sort(
    (left, right) =>
      fileOf(left) - fileOf(right) ||
      left.position.line - right.position.line ||
      left.position.column - right.position.column,
  );
}

function newState(request: EvaluationRequest): EvaluationState {
  const negated = new Set(request.negatedClasses ?? []);
  const classes = [...hardClasses(request.facts), ...(request.extraClasses ?? [])].filter((name) => !negated.has(name));
  const { facts, world, entryFile, workingDirectory = "", options } = request;
  const places = { entryDirectory: directoryOf(entryFile), workingDirectory };
  const state = new EvaluationState({
    facts,
    world: cachedWorld(world, options?.allowCommands ?? false),
    places,
    classes: new ClassTable(classes),
    allowCommands: options?.allowCommands ?? false,
    mayBePart: options?.mayBePart ?? false,
  });
  state.budget.onProgress = options?.onProgress;
  for (const { scope, name, index, value } of systemVariables(facts, absolutePath(entryFile, places))) {
    state.variables.set({ name, indices: index === undefined ? [] : [index] }, `default:${scope}`, value);
  }
  return state;
}

function run(request: EvaluationRequest, state: EvaluationState, sink: RunSink, files: readonly PolicyFile[]): void {
  preEvaluateAll(state, sink);
  defineControlVariables(files, state);
  defineAddedClasses(state);
  state.ignoresMissingBundles = isControlSet("ignore_missing_bundles", files, state);
  activateAbortClasses(state);
  warnOfUncertainControls(files, state);
  for (const { bundle, args } of bundleSequence(state, files, request.options?.bundleSequence)) {
    if (!state.budget.exhausted) runBundle(state, sink, { bundle, args, depth: 0 });
  }
  checkClassCase(files, state);
  addEarlyPassGuests(state, sink);
  if (state.budget.exhausted) reportExhausted(state, state.budget.stoppedAt ?? files[0]?.position);
}

const limitCodes: ReadonlySet<string> = new Set([
  "POLICY_TEXT_TOO_LONG",
  "POLICY_TOO_MANY_ITERATIONS",
  "POLICY_BUNDLES_TOO_DEEP",
]);

function reportExhausted(state: EvaluationState, position: SourcePosition | undefined): void {
  if (position === undefined) return;
  if (state.findings.all().some(({ code }) => limitCodes.has(code))) return;
  const message = `this policy takes more than ${evaluationLimits.steps} steps or ${evaluationLimits.expandedCharacters} characters to evaluate; evaluation was stopped`;
  state.findings.add("POLICY_EVALUATION_TOO_LONG", position, message);
}
