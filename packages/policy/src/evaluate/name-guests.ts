/**
 * Guests that are promised where this host is not meant: behind a class guard, a condition or a bundle call that does not hold here.
 *
 * Another host runs them, and this one must know their names, UUIDs and disks to keep a second copy from being started here. What cannot be worked
 * out without the guard's own variables is left out.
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
import { isCondition, type PromiseRound, runPromise } from "./run-promise.ts";
import { hasReference } from "./text-template.ts";

const bodyAttributes: ReadonlySet<string> = new Set(["environment_resources", "environment_interface", "action"]);

/**
 * Notes what a bundle promises, whatever its conditions say.
 *
 * @param which `behind conditions` where the bundle itself has run: the rest is promised here already
 */
export function nameGuests(run: BundleRun, context: EvaluationContext, which: "behind conditions" | "all"): void {
  for (const { promiseType, promises } of run.bundle.sections) {
    if (promiseType.text !== "guest_environments" && promiseType.text !== "methods") continue;
    const note = promiseType.text === "methods" ? noteCall : noteGuest;
    for (const promise of promises) {
      if (which === "behind conditions" && isMadeHere(promise, context)) continue;
      if (!couldBeMeant(promise, context)) continue;
      runPromise(
        withDefaultBodies(promise, promiseType.text, run.state),
        { ...context, unconditional: true },
        bodyAttributes,
        (round) => note(round, run),
        false,
      );
    }
  }
}

/** Nothing but a guard that holds stands before it: it was carried out. */
function isMadeHere({ guard, attributes }: PolicyPromise, context: EvaluationContext): boolean {
  if (attributes.some(isCondition)) return false;
  return guard === undefined || (!hasReference(guard.text) && classHolds(guard.text, context, guard.position));
}

/** `!any::` is how people take a promise out without deleting it. */
function couldBeMeant({ guard }: PolicyPromise, { state }: EvaluationContext): boolean {
  if (guard === undefined || hasReference(guard.text)) return true;
  const parsed = state.expression(guard.text);
  return parsed.ok && couldBe(true, parsed.expression);
}

/** Whether some host could answer so; of two operands that exclude each other it is not known. */
function couldBe(answer: boolean, expression: ClassExpression): boolean {
  switch (expression.kind) {
    case "class":
      return answer || expression.name !== "any";
    case "not":
      return couldBe(!answer, expression.operand);
    default: {
      const needsAll = (expression.kind === "and") === answer;
      const each = (operand: ClassExpression) => couldBe(answer, operand);
      return needsAll ? expression.operands.every(each) : expression.operands.some(each);
    }
  }
}

function noteGuest(round: PromiseRound, run: BundleRun): void {
  const environments = new Map<string, EnvironmentPromise>();
  const { guests } = run.sink.guarded;
  runEnvironment(round, run.scope, { environments, environmentHandles: new Set(), handles: new Set() });
  for (const [key, promise] of environments) {
    // One that is to be off or gone elsewhere has no copy there that a second one could harm.
    const runs = promise.state !== "down" && promise.state !== "delete";
    if (promise.kind === "guest" && runs && !guests.has(key)) guests.set(key, promise);
  }
}

function noteCall(round: PromiseRound, run: BundleRun): void {
  const { calls, done } = run.sink.guarded;
  runMethod(round, { ...run, sink: { ...run.sink, done } }, (call) => {
    if (call.depth < evaluationLimits.hearsayDepth) calls.push(call);
    return { results: new Map(), isKept: true };
  });
}
