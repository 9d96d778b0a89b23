import { compilePattern } from "../functions/pattern.ts";
import { evaluateValue } from "./evaluate-value.ts";
import type { PromiseIteration } from "./run-promise.ts";
import { runVariable } from "./run-vars.ts";
import { hasReference } from "./text-template.ts";
import { parseVariableName } from "./variable-name.ts";

/** Sets a variable if it has no value, or if its value or an item fully matches `if_match_regex`. */
export function runDefault(iteration: PromiseIteration, scope: string): void {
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
