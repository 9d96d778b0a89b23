/** The question that guards, conditions and class functions all ask: does this class expression hold here? */
import type { SourcePosition } from "@berth/model";
import { evaluateClassExpression } from "../class-expression/class-expression.ts";
import { type ClassExpressionError, classExpressionDiagnostic } from "../class-expression/parse-class-expression.ts";
import type { ClassScope } from "./class-table.ts";
import type { EvaluationContext, EvaluationState } from "./evaluation-state.ts";

/**
 * Whether a class expression holds in a context. A text that is none is reported at `position`: as observed, what follows the first part that
 * makes sense (`a-b`, `a)`) does not count, and every other such text does not hold.
 */
export function classHolds(text: string, context: EvaluationContext, position: SourcePosition): boolean {
  const holds = evaluateClass(text, context.state, context.bundle.namespace, context.classes);
  if (holds !== undefined) return holds;
  const parsed = context.state.expression(text);
  if (parsed.ok) return false;
  const diagnostic = classExpressionDiagnostic(parsed.error, position);
  context.state.findings.addDiagnostic({ ...diagnostic, position, severity: "warning" });
  return isCutShort(parsed.error, text) && classHolds(text.slice(0, parsed.error.index), context, position);
}

/** Whether CFEngine reads a text up to the mistake and takes what stands before it. */
function isCutShort({ code, index }: ClassExpressionError, text: string): boolean {
  const before = text[index - 1] ?? " ";
  return /_(?:MISSING_OPERATOR|BAD_CHARACTER|EXTRA_PARENTHESIS)$/.test(code) && /[\w)]/.test(before);
}

/** The same outside of bundles; `undefined` for a text that is not a class expression. */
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
    const { doubts } = state;
    doubts.meet(doubts.classes.get(name.slice(name.indexOf(":") + 1)) ?? (isSet ? undefined : doubts.module));
    return isSet;
  });
}
