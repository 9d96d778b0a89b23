import { controlTypes } from "../language/language-names.ts";
import type { Attribute, Body, PolicyFile } from "../syntax/ast.ts";
import { withBinding } from "./bindings.ts";
import { ClassScope } from "./class-table.ts";
import { evaluateValue } from "./evaluate-value.ts";
import type { EvaluationContext, EvaluationState } from "./evaluation-state.ts";
import { expandText } from "./expand-text.ts";
import { absolutePath, directoryOf } from "./policy-path.ts";
import { bodyGuardHolds } from "./resolve-body.ts";

export function controlContext(body: Body, state: EvaluationState): EvaluationContext {
  const bundle = {
    kind: "bundle" as const,
    position: body.position,
    bundleType: body.bodyType,
    name: body.name,
    namespace: body.namespace,
    parameters: [],
    sections: [],
  };
  const file = absolutePath(body.position.file, state.places);
  const inFile = withBinding(undefined, "this.promise_filename", file);
  const specials = withBinding(inFile, "this.promise_dirname", directoryOf(file));
  return {
    state,
    bundle,
    scope: `${body.namespace}:control_${body.bodyType.text}`,
    classes: new ClassScope(),
    specials,
    pass: 1,
  };
}

/** Expands the variables known so far in a string that does not come from a policy file. */
export function expandOutside(text: string, state: EvaluationState): string {
  const position = { file: "", line: 1, column: 1 };
  const word = (name: string) => ({ kind: "identifier" as const, position, text: name });
  const head = { kind: "body" as const, position, namespace: "default", parameters: [], attributes: [] };
  return expandText(text, controlContext({ ...head, bodyType: word("common"), name: word("control") }, state));
}

export function controlBodies(files: readonly PolicyFile[], type: string): readonly Body[] {
  return files.flatMap((file) => {
    const bodies = controlsOf.get(file) ?? file.blocks.filter(isControl);
    controlsOf.set(file, bodies);
    return bodies.filter(({ bodyType }) => bodyType.text === type);
  });
}

/** Cached, because an evaluation asks a dozen times, and each guest adds blocks. */
const controlsOf = new WeakMap<PolicyFile, readonly Body[]>();

function isControl(block: PolicyFile["blocks"][number]): block is Body {
  return block.kind === "body" && block.name.text === "control";
}

export function activeAttributes(body: Body, name: string, context: EvaluationContext): readonly Attribute[] {
  return body.attributes.filter((each) => each.name.text === name && bodyGuardHolds(each, context));
}

export function isControlSet(name: string, files: readonly PolicyFile[], state: EvaluationState): boolean {
  return controlBodies(files, "common").some((body) => {
    const context = controlContext(body, state);
    const attribute = activeAttributes(body, name, context).at(-1);
    const value = attribute === undefined ? undefined : evaluateValue(attribute.value, context);
    return value?.kind === "scalar" && /^(?:true|yes|on)$/.test(value.text);
  });
}

/** Exposes the attributes of control bodies as variables, such as `$(control_common.version)`. */
export function defineControlVariables(files: readonly PolicyFile[], state: EvaluationState): void {
  for (const type of controlTypes) {
    if (type === "file") continue;
    for (const body of controlBodies(files, type)) {
      const context = controlContext(body, state);
      for (const attribute of body.attributes.filter((each) => bodyGuardHolds(each, context))) {
        const value = evaluateValue(attribute.value, context);
        if (value !== undefined)
          state.variables.set({ name: attribute.name.text, indices: [] }, `default:control_${type}`, value);
      }
    }
  }
}
