/**
 * Discovers guarded guests: those behind a class guard, condition or bundle call that is false on this host.
 *
 * Another host runs these guests, and this host must know their names, UUIDs and disks to prevent a second copy from
 * starting here. Anything that cannot be resolved without the variables behind the guard is omitted.
 */

import type { EnvironmentPromise } from "@berth/model";
import type { ClassExpression } from "../class-expression/class-expression.ts";
import { runEnvironment } from "../guest-environments/environment-promises.ts";
import type { PolicyPromise } from "../syntax/ast.ts";
import type { BundleRun } from "./bundle-run.ts";
import { classHolds } from "./class-holds.ts";
import { withDefaultBodies } from "./default-bodies.ts";
import { evaluationLimits } from "./evaluation-budget.ts";
import type { EvaluationContext } from "./evaluation-state.ts";
import { runMethod } from "./run-methods.ts";
import { isCondition, type PromiseIteration, runPromise } from "./run-promise.ts";
import { hasReference } from "./text-template.ts";

const bodyAttributes: ReadonlySet<string> = new Set(["environment_resources", "environment_interface", "action"]);

/** @param which `behind conditions` if the bundle has already run, so that its other promises are already known */
export function collectGuardedGuests(
  run: BundleRun,
  context: EvaluationContext,
  which: "behind conditions" | "all",
): void {
  for (const { promiseType, promises } of run.bundle.sections) {
    if (promiseType.text !== "guest_environments" && promiseType.text !== "methods") continue;
    const collect = promiseType.text === "methods" ? collectCall : collectGuest;
    for (const promise of promises) {
      if (which === "behind conditions" && wasExecuted(promise, context)) continue;
      if (!couldApply(promise, context)) continue;
      runPromise(
        withDefaultBodies(promise, promiseType.text, run.state),
        { ...context, unconditional: true },
        bodyAttributes,
        (iteration) => collect(iteration, run),
        false,
      );
    }
  }
}

function wasExecuted({ guard, attributes }: PolicyPromise, context: EvaluationContext): boolean {
  if (attributes.some(isCondition)) return false;
  return guard === undefined || (!hasReference(guard.text) && classHolds(guard.text, context, guard.position));
}

/** Whether the promise's guard could be true on some host. `!any::` is the idiom for disabling a promise. */
function couldApply({ guard }: PolicyPromise, { state }: EvaluationContext): boolean {
  if (guard === undefined || hasReference(guard.text)) return true;
  const parsed = state.expression(guard.text);
  return parsed.ok && couldBe(true, parsed.expression);
}

/** Whether the expression could evaluate to `result` on some host. Contradictions between operands are not detected. */
function couldBe(result: boolean, expression: ClassExpression): boolean {
  switch (expression.kind) {
    case "class":
      return result || expression.name !== "any";
    case "not":
      return couldBe(!result, expression.operand);
    default: {
      const needsAll = (expression.kind === "and") === result;
      const each = (operand: ClassExpression) => couldBe(result, operand);
      return needsAll ? expression.operands.every(each) : expression.operands.some(each);
    }
  }
}

function collectGuest(iteration: PromiseIteration, run: BundleRun): void {
  const environments = new Map<string, EnvironmentPromise>();
  const { guests } = run.sink.guarded;
  runEnvironment(iteration, run.scope, { environments, environmentHandles: new Set(), handles: new Set() });
  for (const [key, promise] of environments) {
    // A guest that is promised `down` or `delete` elsewhere has no running copy to protect.
    const runs = promise.state !== "down" && promise.state !== "delete";
    if (promise.kind === "guest" && runs && !guests.has(key)) guests.set(key, promise);
  }
}

function collectCall(iteration: PromiseIteration, run: BundleRun): void {
  const { calls, done } = run.sink.guarded;
  runMethod(iteration, { ...run, sink: { ...run.sink, done } }, (call) => {
    if (call.depth < evaluationLimits.speculativeDepth) calls.push(call);
    return { results: new Map(), isKept: true };
  });
}
