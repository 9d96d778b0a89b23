import type { SourcePosition } from "@berth/model";
import { evaluateClassExpression } from "../class-expression/class-expression.ts";
import { type ClassExpressionError, classExpressionDiagnostic } from "../class-expression/parse-class-expression.ts";
import type { ClassScope } from "./class-table.ts";
import type { EvaluationContext, EvaluationState } from "./evaluation-state.ts";

/** As observed in CFEngine, text after a valid prefix (`a-b`, `a)`) is ignored; other malformed input is false. */
export function classHolds(text: string, context: EvaluationContext, position: SourcePosition): boolean {
  const holds = evaluateClass(text, context.state, context.bundle.namespace, context.classes);
  if (holds !== undefined) return holds;
  const parsed = context.state.expression(text);
  if (parsed.ok) return false;
  const diagnostic = classExpressionDiagnostic(parsed.error, position);
  context.state.findings.addDiagnostic({ ...diagnostic, position, severity: "warning" });
  return hasValidPrefix(parsed.error, text) && classHolds(text.slice(0, parsed.error.index), context, position);
}

function hasValidPrefix({ code, index }: ClassExpressionError, text: string): boolean {
  const before = text[index - 1] ?? " ";
  return /_(?:MISSING_OPERATOR|BAD_CHARACTER|EXTRA_PARENTHESIS)$/.test(code) && /[\w)]/.test(before);
}

/** Returns `undefined` if the expression is malformed. */
export function evaluateClass(
  text: string,
  state: EvaluationState,
  namespace: string,
  scope: ClassScope,
): boolean | undefined {
  const parsed = state.expression(text);
  if (!parsed.ok) return undefined;
  return evaluateClassExpression(parsed.expression, (name) => {
    const isSet = state.classes.isSet(name, namespace, scope);
    const { uncertainties } = state;
    uncertainties.record(
      uncertainties.classes.get(name.slice(name.indexOf(":") + 1)) ?? (isSet ? undefined : uncertainties.module),
    );
    return isSet;
  });
}
