import { parseInteger } from "../functions/number-text.ts";
import type { BundleRun } from "./bundle-run.ts";
import { evaluateValue } from "./evaluate-value.ts";
import { passes } from "./evaluation-state.ts";
import { promiseIdentity } from "./promise-identity.ts";
import { changesNothing, defineOutcome, textIn } from "./promise-outcome.ts";
import { resolveBody } from "./resolve-body.ts";
import type { PromiseIteration } from "./run-promise.ts";
import { hasReference } from "./text-template.ts";

/** As observed in CFEngine, a report with an unresolved variable waits for the last pass and is then printed as is. */

/** @returns whether the report was made, in this call or an earlier one */
export function runReport(iteration: PromiseIteration, run: BundleRun): boolean {
  const { context } = iteration;
  const expanded = iteration.promiser;
  if (isUnknownIn(expanded) && context.pass < passes) return false;
  const index = iteration.attributes.get("bundle_return_value_index");
  if (index !== undefined) {
    const value = evaluateValue(index.value, context);
    if (value?.kind === "scalar") run.results.set(value.text, expanded);
    return true;
  }
  const key = promiseIdentity("reports", run.scope, iteration);
  if (run.sink.done.has(key)) return true;
  run.sink.done.add(key);
  if (context.state.isAborted || changesNothing(iteration)) return true;
  // A report that is directed to a file is omitted from the output.
  if (!iteration.attributes.has("report_to_file"))
    for (const text of [expanded, ...printedLines(iteration)]) run.sink.reports.push(text);
  defineOutcome(iteration, run, "kept");
  return true;
}

function isUnknownIn(text: string): boolean {
  return hasReference(text) || /@[({][\w.:]+[)}]/.test(text);
}

function printedLines({ attributes, context }: PromiseIteration): readonly string[] {
  const named = attributes.get("printfile");
  const body = named && resolveBody("printfile", named.value, context);
  const file = body && context.state.world.readFile(textIn(body, "file_to_print") ?? "");
  if (body === undefined || file?.ok !== true || file.text === "") return [];
  const count = parseInteger(textIn(body, "number_of_lines") ?? "")?.value ?? 5;
  const lines = file.text.replace(/\r?\n$/, "").split(/\r?\n/);
  return count < 0 ? lines.slice(count) : lines.slice(0, count);
}
