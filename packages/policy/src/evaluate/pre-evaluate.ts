/**
 * Before anything runs, bundles are looked through for their variables, and common ones for their classes: once as each file is read, and
 * twice when all are. The order is cf-agent's, as observed. It shows, because a class or a variable that was defined too early stays.
 */
import type { Bundle, Value } from "../syntax/ast.ts";
import type { BundleRun, RunSink } from "./bundle-run.ts";
import type { EvaluationState } from "./evaluation-state.ts";
import { newRun, runSections } from "./run-bundle.ts";

/** One look: each common bundle by itself, then the others. */
export function preEvaluate(state: EvaluationState, sink: RunSink, bundles: readonly Bundle[]): void {
  for (const bundle of bundles) if (isCommon(bundle)) look(state, sink, bundle, ["vars", "classes", "vars"]);
  for (const bundle of bundles) if (!isCommon(bundle)) look(state, sink, bundle, ["vars"]);
}

/** The looks at the whole policy. */
export function rehearseAll(state: EvaluationState, sink: RunSink): void {
  const bundles = [...state.bundles.values()];
  for (const bundle of bundles) look(state, sink, bundle, ["meta", "vars"]);
  preEvaluate(state, sink, bundles);
}

function isCommon({ bundleType }: Bundle): boolean {
  return bundleType.text === "common";
}

function look(
  state: EvaluationState,
  sink: RunSink,
  bundle: Bundle,
  types: readonly ("meta" | "vars" | "classes")[],
): void {
  let run: BundleRun | undefined;
  for (const type of types) {
    if (type === "vars" && state.rehearsed.has(bundle)) continue;
    if (!bundle.sections.some(({ promiseType }) => promiseType.text === type)) continue;
    const current = run ?? newRun(state, sink, { bundle, depth: 0 });
    run = current;
    state.findings.withoutFindings(() => runSections(current, type, 1));
    if (type === "vars" && isPlain(bundle)) state.rehearsed.add(bundle);
  }
}

/** Whether the variables of a bundle are texts and lists as they stand there, which a second look finds the same. */
function isPlain({ sections }: Bundle): boolean {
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
