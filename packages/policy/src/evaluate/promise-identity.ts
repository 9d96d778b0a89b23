/**
 * CFEngine executes identical promises once per run. Promises are identical if they are in the same bundle and have the
 * same promiser and attributes after expansion. A guard is part of the identity only if it contains variables.
 */
import type { Value } from "../syntax/ast.ts";
import { evaluateValue } from "./evaluate-value.ts";
import type { EvaluationContext } from "./evaluation-state.ts";
import { expandText } from "./expand-text.ts";
import { printValue } from "./policy-value.ts";
import type { PromiseIteration } from "./run-promise.ts";
import { hasReference } from "./text-template.ts";

export function promiseIdentity(type: string, scope: string, iteration: PromiseIteration): string {
  const { context, promise } = iteration;
  const guard =
    promise.guard !== undefined && hasReference(promise.guard.text) ? expandText(promise.guard.text, context) : "";
  const attributes = [...iteration.attributes].map(([name, { value }]) => `${name}=${valueIdentity(value, context)}`);
  return [type, scope, guard, iteration.promiser, ...attributes].join("\u0000");
}

/** Body and bundle references are compared by name and arguments, and all other values by their evaluated result. */
function valueIdentity(value: Value, context: EvaluationContext): string {
  if (value.kind === "name") return value.text;
  const evaluated = evaluateValue(value, context);
  if (evaluated !== undefined) return printValue(evaluated);
  if (value.kind !== "call") return "";
  return `${expandText(value.name.text, context)}(${value.args.map((argument) => valueIdentity(argument, context)).join(",")})`;
}
