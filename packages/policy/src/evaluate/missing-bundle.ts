/** A bundle that is called but cannot run may contain guests, so skipping it is always reported. */
import type { SourcePosition } from "@berth/model";
import type { Bundle } from "../syntax/ast.ts";
import { closestWord } from "../syntax/closest-word.ts";
import type { EvaluationState } from "./evaluation-state.ts";

export const skippedNote = "it is skipped, and any guests in it are not promised";

/** @param caller describes the reference to the bundle, such as "the bundlesequence" */
export function reportMissingBundle(
  name: string,
  caller: string,
  position: SourcePosition,
  state: EvaluationState,
): void {
  const hint = closestWord(
    name,
    [...state.bundles.keys()].map((key) => key.replace(/^default:/, "")),
  );
  const rest = state.ignoresMissingBundles ? skippedNote : "define it, or name its file in inputs";
  const message = `there is no bundle ${name}, which ${caller} names; ${rest}`;
  state.findings.supersede({
    severity: state.mayBePart || state.ignoresMissingBundles ? "warning" : "error",
    code: "POLICY_UNDEFINED_BUNDLE",
    message,
    position,
    ...(hint === undefined ? {} : { hint }),
  });
}

export function reportArgumentCount(
  { name, parameters }: Bundle,
  given: string,
  position: SourcePosition,
  isOptional: boolean,
  state: EvaluationState,
): void {
  const message = `bundle ${name.text} takes ${parameters.length} arguments; ${given}${isOptional ? `; ${skippedNote}` : ""}`;
  const severity = state.mayBePart || isOptional ? "warning" : "error";
  state.findings.supersede({ severity, code: "POLICY_WRONG_ARGUMENT_COUNT", message, position });
}
