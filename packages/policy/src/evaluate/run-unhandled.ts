import type { BundleRun } from "./bundle-run.ts";
import { evaluateValue } from "./evaluate-value.ts";
import { defineOutcome, type PromiseOutcome } from "./promise-outcome.ts";
import type { PromiseIteration } from "./run-promise.ts";
import { hasReference } from "./text-template.ts";

/** Defines the outcome classes that can be inferred without executing. Returns whether the promise is known as kept. */
export function runUnhandled(type: string, iteration: PromiseIteration, run: BundleRun): boolean {
  const outcome = type === "files" ? fileOutcome(iteration) : "unknown";
  if (outcome !== "kept") run.outcome.isKept = false;
  if (iteration.attributes.has("classes")) defineOutcome(iteration, run, outcome);
  if (outcome !== "kept") recordUncertainties(iteration);
  return outcome === "kept";
}

function recordUncertainties({ attributes, context, promise: { position } }: PromiseIteration): void {
  const [handle, module] = ["handle", "module"].map((name) => {
    const attribute = attributes.get(name);
    const value = attribute && evaluateValue(attribute.value, context);
    return value?.kind === "scalar" ? value.text : "";
  });
  const { uncertainties } = context.state;
  if (handle) uncertainties.handles.set(handle, { what: `the promise ${handle}, which is left to CFEngine`, position });
  if (/^(?:true|yes|on)$/.test(module ?? ""))
    uncertainties.module ??= { what: "a class that a module may define, which only cf-agent runs", position };
}

/** Attributes of a `files` promise that do not modify the file. */
const nonModifying = /^(?:action|classes|comment|depends_on|handle|if|ifvarclass|meta|unless|with|pathtype)$/;

function fileOutcome(iteration: PromiseIteration): PromiseOutcome {
  const { promiser, attributes, context } = iteration;
  if (hasReference(promiser) || !promiser.startsWith("/")) return "unknown";
  const exists = context.state.world.fileStatus(promiser.replace(/\/\.$/, "")) !== undefined;
  const modifying = [...attributes.keys()].filter((name) => !nonModifying.test(name));
  if (modifying.length === 1 && modifying[0] === "delete") return exists ? "unknown" : "kept";
  return exists && modifying.every((name) => name === "create" || hasContent(name, iteration)) ? "kept" : "unknown";
}

function hasContent(name: string, { promiser, attributes, context }: PromiseIteration): boolean {
  const attribute = name === "content" ? attributes.get(name) : undefined;
  const wanted = attribute === undefined ? undefined : evaluateValue(attribute.value, context);
  const file = context.state.world.readFile(promiser);
  return wanted?.kind === "scalar" && file.ok && file.text === wanted.text;
}
