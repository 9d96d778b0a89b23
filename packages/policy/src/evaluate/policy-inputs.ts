import type { SourcePosition } from "@berth/model";
import type { Body, PolicyFile, Value } from "../syntax/ast.ts";
import { activeAttributes, controlContext } from "./control-context.ts";
import { evaluateValue } from "./evaluate-value.ts";
import type { EvaluationState } from "./evaluation-state.ts";
import { isUnresolved, scalar } from "./policy-value.ts";
import { hasReference } from "./text-template.ts";

export interface PolicyInput {
  readonly path: string;
  /** Whether the path contains a variable that no loaded file defines. */
  readonly unknown: boolean;
  readonly position: SourcePosition;
}

/** Each entry is expanded lazily, because the preceding file may define its variables. */
export function* inputsOf(body: Body, state: EvaluationState): Iterable<PolicyInput> {
  const context = controlContext(body, state);
  for (const { value } of activeAttributes(body, "inputs", context)) {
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

/** Whether a body's `inputs` depend on variables or classes, and so may change as more files are loaded. */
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
