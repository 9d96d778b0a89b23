/** `inputs` of a control body: names of files, which may come out of variables of the files read so far. */
import type { SourcePosition } from "@berth/model";
import type { Body, PolicyFile, Value } from "../syntax/ast.ts";
import { controlContext, heldAttributes } from "./control-context.ts";
import { evaluateValue } from "./evaluate-value.ts";
import type { EvaluationState } from "./evaluation-state.ts";
import { isUnresolved, scalar } from "./policy-value.ts";
import { hasReference } from "./text-template.ts";

/** One name, as far as it is known by now. */
export interface PolicyInput {
  readonly path: string;
  /** It holds a variable that no file read so far gives a value. */
  readonly unknown: boolean;
  readonly position: SourcePosition;
}

/** The names in `inputs` of one control body. Each is worked out when it is its turn: the file before may define it. */
export function* inputsOf(body: Body, state: EvaluationState): Iterable<PolicyInput> {
  const context = controlContext(body, state);
  for (const { value } of heldAttributes(body, "inputs", context)) {
    for (const element of value.kind === "list" ? value.elements : [value]) {
      const { position } = element;
      const single = evaluateValue({ kind: "list", position, elements: [element] }, context);
      for (const path of single?.kind === "list" ? single.items : [writtenText(element)])
        yield { path, unknown: single === undefined || isUnresolved(scalar(path)), position };
    }
  }
}

function writtenText(value: Value): string {
  if (value.kind === "string") return value.text;
  return value.kind === "variable" ? value.raw : value.kind === "call" ? `${value.name.text}(...)` : "...";
}

/** Control bodies that may name inputs: the common one of the policy, and those of single files. */
export function inputBodies(files: readonly PolicyFile[]): readonly Body[] {
  return files.flatMap((file) =>
    file.blocks.filter(
      (block): block is Body =>
        block.kind === "body" &&
        block.name.text === "control" &&
        (block.bodyType.text === "common" || block.bodyType.text === "file"),
    ),
  );
}

/** Whether a body's inputs may come to something else once more is known. */
export function hasVariableInputs(body: Body): boolean {
  return body.attributes.some(({ name, value, guard }) => {
    return name.text === "inputs" && (guard !== undefined || holdsVariables(value));
  });
}

function holdsVariables(value: Value): boolean {
  switch (value.kind) {
    case "string":
      return hasReference(value.text) || value.text.startsWith("@");
    case "list":
      return value.elements.some(holdsVariables);
    case "variable":
    case "call":
      return true;
    case "name":
      return false;
  }
}
