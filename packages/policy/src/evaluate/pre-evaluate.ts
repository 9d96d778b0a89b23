/**
 * Pre-evaluation defines the variables of all bundles and the classes of common bundles before the bundle sequence
 * runs: once as each file is loaded, and twice after all are loaded. The order matches the observed order of cf-agent.
 * It matters because a class or variable that is defined early stays defined.
 */
import type { Bundle, Value } from "../syntax/ast.ts";
import type { BundleRun, RunSink } from "./bundle-run.ts";
import type { EvaluationState } from "./evaluation-state.ts";
import { newRun, runSections } from "./run-bundle.ts";

export function preEvaluate(state: EvaluationState, sink: RunSink, bundles: readonly Bundle[]): void {
  for (const bundle of bundles)
    if (isCommon(bundle)) preEvaluateBundle(state, sink, bundle, ["vars", "classes", "vars"]);
  for (const bundle of bundles) if (!isCommon(bundle)) preEvaluateBundle(state, sink, bundle, ["vars"]);
}

export function preEvaluateAll(state: EvaluationState, sink: RunSink): void {
  const bundles = [...state.bundles.values()];
  for (const bundle of bundles) preEvaluateBundle(state, sink, bundle, ["meta", "vars"]);
  preEvaluate(state, sink, bundles);
}

function isCommon({ bundleType }: Bundle): boolean {
  return bundleType.text === "common";
}

function preEvaluateBundle(
  state: EvaluationState,
  sink: RunSink,
  bundle: Bundle,
  types: readonly ("meta" | "vars" | "classes")[],
): void {
  let run: BundleRun | undefined;
  for (const type of types) {
    if (type === "vars" && state.preEvaluated.has(bundle)) continue;
    if (!bundle.sections.some(({ promiseType }) => promiseType.text === type)) continue;
    const current = run ?? newRun(state, sink, { bundle, depth: 0 });
    run = current;
    state.findings.withoutFindings(() => runSections(current, type, 1));
    if (type === "vars" && hasOnlyLiteralVariables(bundle)) state.preEvaluated.add(bundle);
  }
}

/** Whether all variables of a bundle are unconditional literals, so that one pre-evaluation is enough. */
function hasOnlyLiteralVariables({ sections }: Bundle): boolean {
  const isText = (value: Value): boolean =>
    value.kind === "list" ? value.elements.every(isText) : value.kind === "string" && !/[$@]/.test(value.text);
  return sections
    .filter(({ promiseType }) => promiseType.text === "vars")
    .flatMap(({ promises }) => promises)
    .every(({ guard, promiser, attributes }) => {
      return (
        guard === undefined &&
        !promiser.text.includes("$") &&
        attributes.every(({ name, value }) => {
          return !/^(?:if|ifvarclass|unless)$/.test(name.text) && isText(value);
        })
      );
    });
}
