import type { BundleRun } from "./bundle-run.ts";
import { evaluateValue } from "./evaluate-value.ts";
import { defineOutcome, type PromiseOutcome } from "./promise-outcome.ts";
import type { PromiseRound } from "./run-promise.ts";
import { hasReference } from "./text-template.ts";

/**
 * Defines the outcome classes that can be inferred without executing the promise. @returns whether the promise is known
 * to be kept
 */
export function runLeft(type: string, round: PromiseRound, run: BundleRun): boolean {
  const outcome = type === "files" ? fileOutcome(round) : "unknown";
  if (outcome !== "kept") run.outcome.isKept = false;
  if (round.attributes.has("classes")) defineOutcome(round, run, outcome);
  if (outcome !== "kept") noteDoubts(round);
  return outcome === "kept";
}

function noteDoubts({ attributes, context, promise: { position } }: PromiseRound): void {
  const [handle, module] = ["handle", "module"].map((name) => {
    const attribute = attributes.get(name);
    const value = attribute && evaluateValue(attribute.value, context);
    return value?.kind === "scalar" ? value.text : "";
  });
  const { doubts } = context.state;
  if (handle) doubts.handles.set(handle, { what: `the promise ${handle}, which is left to CFEngine`, position });
  if (/^(?:true|yes|on)$/.test(module ?? ""))
    doubts.module ??= { what: "a class that a module may define, which only cf-agent runs", position };
}

/** Attributes of a `files` promise that do not modify the file. */
const harmless = /^(?:action|classes|comment|depends_on|handle|if|ifvarclass|meta|unless|with|pathtype)$/;

function fileOutcome(round: PromiseRound): PromiseOutcome {
  const { promiser, attributes, context } = round;
  if (hasReference(promiser) || !promiser.startsWith("/")) return "unknown";
  const isThere = context.state.world.fileStatus(promiser.replace(/\/\.$/, "")) !== undefined;
  const asked = [...attributes.keys()].filter((name) => !harmless.test(name));
  if (asked.length === 1 && asked[0] === "delete") return isThere ? "unknown" : "kept";
  return isThere && asked.every((name) => name === "create" || isContentThere(name, round)) ? "kept" : "unknown";
}

function isContentThere(name: string, { promiser, attributes, context }: PromiseRound): boolean {
  const attribute = name === "content" ? attributes.get(name) : undefined;
  const wanted = attribute === undefined ? undefined : evaluateValue(attribute.value, context);
  const file = context.state.world.readFile(promiser);
  return wanted?.kind === "scalar" && file.ok && file.text === wanted.text;
}
