/**
 * Handles guests whose condition is true in an early pass of their bundle but false in the last, such as `!ready::`
 * where `ready` is defined further down. cf-agent acts on them in the early pass. Berth also starts such guests, but
 * never stops a guest because of such a condition.
 */
import type { EnvironmentPromise } from "@berth/model";
import { runEnvironment } from "../guest-environments/environment-promises.ts";
import type { PolicyPromise } from "../syntax/ast.ts";
import type { BundleRun, RunSink } from "./bundle-run.ts";
import type { EvaluationState } from "./evaluation-state.ts";
import { isCondition } from "./run-promise.ts";

export function mayTurnFalse({ guard, attributes }: PolicyPromise): boolean {
  return (guard !== undefined && /[!$]/.test(guard.text)) || attributes.some(isCondition);
}

export function recordEarlyPassGuests({ earlyGuests, state, scope, sink }: BundleRun): void {
  const earlySink = {
    environments: sink.earlyPassGuests,
    environmentHandles: new Set<string>(),
    handles: sink.handles,
  };
  for (const iteration of earlyGuests.values())
    state.findings.withoutFindings(() => runEnvironment(iteration, scope, earlySink));
}

export function addEarlyPassGuests(state: EvaluationState, sink: RunSink): void {
  for (const [key, promise] of sink.earlyPassGuests) {
    if (sink.environments.has(key)) continue;
    if (starts(promise)) sink.environments.set(key, promise);
    if (starts(promise) && promise.handle !== undefined) sink.environmentHandles.add(promise.handle);
    const outcome = starts(promise) ? "it is promised, as by cf-agent" : "cf-agent would act on it, and Berth does not";
    const message = `the condition of ${promise.name} holds only until a later pass of its bundle: ${outcome}; define the class earlier, in a common bundle`;
    state.findings.add("POLICY_CONDITION_PASSES", promise.position, message, { severity: "warning" });
  }
}

function starts({ state, hostHolds }: EnvironmentPromise): boolean {
  return hostHolds && (state === "create" || state === "running");
}
