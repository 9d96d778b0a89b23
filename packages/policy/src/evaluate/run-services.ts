/** A `services` promise runs the bundle of its `service_method`, or else `standard_services`. */
import type { Value } from "../syntax/ast.ts";
import { withBinding } from "./bindings.ts";
import type { BundleCaller, BundleRun } from "./bundle-run.ts";
import { evaluateValue } from "./evaluate-value.ts";
import type { EvaluationContext } from "./evaluation-state.ts";
import { resolveBody } from "./resolve-body.ts";
import { runCall } from "./run-methods.ts";
import type { PromiseIteration } from "./run-promise.ts";

/** @returns whether the bundle has run, in this call or an earlier one */
export function runService(iteration: PromiseIteration, run: BundleRun, callBundle: BundleCaller): boolean {
  const policy = iteration.attributes.get("service_policy");
  const value = policy === undefined ? undefined : evaluateValue(policy.value, iteration.context);
  const wanted = value?.kind === "scalar" ? value.text : "start";
  const context: EvaluationContext = {
    ...iteration.context,
    specials: withBinding(iteration.context.specials, "this.service_policy", wanted),
  };
  const method = iteration.attributes.get("service_method");
  const body = method === undefined ? undefined : resolveBody("service_method", method.value, context);
  const named = body?.attributes.get("service_bundle");
  const called = named?.attribute.value ?? standardServices(iteration, wanted);
  return runCall(
    { called, context: named?.context ?? context, isImplicit: named === undefined },
    iteration,
    run,
    callBundle,
  );
}

function standardServices({ promiser, promise }: PromiseIteration, wanted: string): Value {
  const { position } = promise;
  const text = (inner: string): Value => ({ kind: "string", position, text: inner, raw: `"${inner}"` });
  return {
    kind: "call",
    position,
    name: { kind: "identifier", position, text: "standard_services" },
    args: [text(promiser), text(wanted)],
  };
}
