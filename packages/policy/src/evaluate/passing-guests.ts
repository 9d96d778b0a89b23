/**
 * Guests whose condition holds in an early pass of their bundle and not in the last: `!ready::`, where `ready` is defined further down.
 * cf-agent has acted on them by then. Berth makes them too, but stops none for a condition that no longer holds.
 */
import type { EnvironmentPromise } from "@berth/model";
import { runEnvironment } from "../guest-environments/environment-promises.ts";
import type { PolicyPromise } from "../syntax/ast.ts";
import type { BundleRun, RunSink } from "./bundle-run.ts";
import type { EvaluationState } from "./evaluation-state.ts";
import { isCondition } from "./run-promise.ts";

/** Whether a promise may hold now and not later. */
export function mayPass({ guard, attributes }: PolicyPromise): boolean {
  return (guard !== undefined && /[!$]/.test(guard.text)) || attributes.some(isCondition);
}

/** Reads the rounds that the last pass of a bundle did not come to. */
export function notePassingGuests({ earlyGuests, state, scope, sink }: BundleRun): void {
  const aside = { environments: sink.passing, environmentHandles: new Set<string>(), handles: sink.handles };
  for (const round of earlyGuests.values()) state.findings.withoutFindings(() => runEnvironment(round, scope, aside));
}

/** Promises those of which the rest of the policy says nothing. */
export function addPassingGuests(state: EvaluationState, sink: RunSink): void {
  for (const [key, promise] of sink.passing) {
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
