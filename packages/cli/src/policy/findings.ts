import type { Diagnostic, Severity } from "@berth/model";
import { decodeText } from "@berth/runtime/process/decoded-text";
import { readBytes } from "@berth/runtime/state/read-file";
import { CliError } from "../core/cli-error.ts";
import type { Session } from "../core/session.ts";
import { formatCount } from "../output/units.ts";

export function countOf(diagnostics: readonly Diagnostic[], severity: Severity): number {
  return diagnostics.filter((diagnostic) => diagnostic.severity === severity).length;
}

export async function renderFindings(
  diagnostics: readonly Diagnostic[],
  sources: ReadonlyMap<string, string> = readSources(diagnostics),
): Promise<string> {
  if (diagnostics.length === 0) return "";
  const { renderDiagnostic } = await import("@berth/policy");
  return diagnostics
    .map((diagnostic) => `${renderDiagnostic(diagnostic, sources.get(diagnostic.position.file)).trimEnd()}\n`)
    .join("");
}

/** The files that findings point to, where they can still be read: a finding without its line says enough. */
function readSources(diagnostics: readonly Diagnostic[]): ReadonlyMap<string, string> {
  const files = new Set(diagnostics.map(({ position }) => position.file));
  const texts = new Map<string, string>();
  for (const file of files) {
    try {
      const decoded = decodeText(readBytes(file, "policy"));
      if (decoded.ok) texts.set(file, decoded.text);
    } catch {
      // Left out: the finding itself says that the file cannot be read.
    }
  }
  return texts;
}

/**
 * Tells the findings of a policy that is about to be used, as a side remark.
 *
 * @param least the mildest severity that is told
 * @throws CliError POLICY_INVALID when one of them is an error: a broken policy is never acted on
 */
export async function refuseErrors(
  diagnostics: readonly Diagnostic[],
  sources: ReadonlyMap<string, string> | undefined,
  session: Session,
  least: "info" | "warning" = "warning",
): Promise<void> {
  const told = diagnostics.filter(({ severity }) => severity !== "info" || least === "info");
  if (told.length > 0) session.note((await renderFindings(told, sources)).trimEnd());
  // What is wrong with one promise alone fails that one.
  const errors = countOf(
    diagnostics.filter(({ harms }) => harms === undefined),
    "error",
  );
  if (errors === 0) return;
  throw new CliError("POLICY_INVALID", `the policy has ${formatCount(errors, "error")}; nothing was changed`, {
    remedy: "Fix the errors above; `berth check FILE` shows them without applying the policy.",
  });
}
