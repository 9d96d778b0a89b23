import type { SourcePosition } from "@berth/model";
import type { Attribute, Bundle, PolicyFile, Value } from "../syntax/ast.ts";
import { activeAttributes, controlBodies, controlContext } from "./control-context.ts";
import { evaluateValue } from "./evaluate-value.ts";
import { type EvaluationContext, type EvaluationState, qualifiedName } from "./evaluation-state.ts";
import { reportArgumentCount, reportMissingBundle } from "./missing-bundle.ts";
import type { PolicyValue } from "./policy-value.ts";

/** The sequence comes from the caller, or else from `bundlesequence` in `body common control`, or else is `main`. */
export interface SequencedBundle {
  readonly bundle: Bundle;
  readonly args: readonly PolicyValue[];
}

/** `given` overrides the policy's sequence. With `isActive` false, lists the bundles behind false guards instead. */
export function bundleSequence(
  state: EvaluationState,
  files: readonly PolicyFile[],
  given: readonly string[] | undefined,
  isActive = true,
): readonly SequencedBundle[] {
  const start: SourcePosition = files[0]?.position ?? { file: "", line: 1, column: 1 };
  if (given !== undefined && !isActive) return [];
  if (given !== undefined) return given.flatMap((name) => find(name, [], "default", start, state));
  const sequences = controlBodies(files, "common").flatMap((body) => {
    const context = controlContext(body, state);
    const active = activeAttributes(body, "bundlesequence", context);
    const selected = isActive ? active : body.attributes.filter((each) => isSequence(each) && !active.includes(each));
    return selected.map((attribute) => ({ attribute, context }));
  });
  if (sequences.length === 0) return isActive ? findMain(start, state) : [];
  const listed = sequences.flatMap(({ attribute, context }) => entries(attribute, context));
  // Generated policy that is appended to a file must not displace that file's `main`.
  const main = state.bundles.get("default:main");
  const isAppended = controlBodies(files, "common").every(
    ({ namespace, attributes }) => namespace.startsWith("berth_") || !attributes.some(isSequence),
  );
  const addsMain = isActive && isAppended && main !== undefined && !listed.some(({ bundle }) => bundle === main);
  return addsMain ? [{ bundle: main, args: [] }, ...listed] : listed;
}

/** Whether the files have an entry point, either a `bundlesequence` or a `main` bundle. A library file has none. */
export function hasEntryPoint(files: readonly PolicyFile[]): boolean {
  const hasSequence = controlBodies(files, "common").some(({ attributes }) => attributes.some(isSequence));
  const first = files[0]?.blocks ?? [];
  const isMain = ({ name }: { readonly name: { readonly text: string } }) => /^(?:__main__|main)$/.test(name.text);
  return hasSequence || first.some((block) => block.kind === "bundle" && isMain(block));
}

function isSequence({ name }: Attribute): boolean {
  return name.text === "bundlesequence";
}

function entries(attribute: Attribute, context: EvaluationContext): readonly SequencedBundle[] {
  const { value } = attribute;
  const elements: readonly Value[] = value.kind === "list" ? value.elements : [value];
  return elements.flatMap((element) => entry(element, context));
}

function entry(element: Value, context: EvaluationContext): readonly SequencedBundle[] {
  const namespace = context.bundle.namespace;
  if (element.kind === "call") {
    const args = element.args.map((argument) => evaluateValue(argument, context));
    const known = args.filter((argument) => argument !== undefined);
    return find(element.name.text, known, namespace, element.position, context.state);
  }
  if (element.kind === "name") return find(element.text, [], namespace, element.position, context.state);
  const names = evaluateValue({ kind: "list", position: element.position, elements: [element] }, context);
  const items = names?.kind === "list" ? names.items : [];
  return items.flatMap((name) => find(name, [], namespace, element.position, context.state));
}

function find(
  name: string,
  args: readonly PolicyValue[],
  namespace: string,
  position: SourcePosition,
  state: EvaluationState,
): readonly SequencedBundle[] {
  const bundle = state.bundles.get(qualifiedName(name, namespace));
  if (bundle === undefined) {
    reportMissingBundle(name, "the bundlesequence", position, state);
    return [];
  }
  if (bundle.parameters.length === args.length) return [{ bundle, args }];
  reportArgumentCount(bundle, `the bundlesequence gives ${args.length}`, position, state.ignoresMissingBundles, state);
  return [];
}

function findMain(start: SourcePosition, state: EvaluationState): readonly SequencedBundle[] {
  const bundle = state.bundles.get("default:main");
  if (bundle !== undefined) return [{ bundle, args: [] }];
  const message = "no bundles to run: add bundle agent main, or body common control with a bundlesequence";
  state.findings.add("POLICY_NO_BUNDLESEQUENCE", start, message, { severity: state.mayBePart ? "warning" : "error" });
  return [];
}
