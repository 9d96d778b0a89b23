import { type Diagnostic, formatCount, type Severity } from "@berth/model";
import { decodeText } from "@berth/runtime/process/decoded-text";
import { readBytes } from "@berth/runtime/state/read-file";
import { CliError } from "../core/cli-error.ts";
import type { Session } from "../core/session.ts";

export function countOf(diagnostics: readonly Diagnostic[], severity: Severity): number {
  return diagnostics.filter((diagnostic) => diagnostic.severity === severity).length;
}

export async function renderDiagnostics(
  diagnostics: readonly Diagnostic[],
  sources: ReadonlyMap<string, string> = readSources(diagnostics),
): Promise<string> {
  if (diagnostics.length === 0) return "";
  const { renderDiagnostic } = await import("@berth/policy");
  return diagnostics
    .map((diagnostic) => `${renderDiagnostic(diagnostic, sources.get(diagnostic.position.file)).trimEnd()}\n`)
    .join("");
}

/** Unreadable files are skipped; their diagnostics are printed without the source line. */
function readSources(diagnostics: readonly Diagnostic[]): ReadonlyMap<string, string> {
  const files = new Set(diagnostics.map(({ position }) => position.file));
  const texts = new Map<string, string>();
  for (const file of files) {
    try {
      const decoded = decodeText(readBytes(file, "policy"));
      if (decoded.ok) texts.set(file, decoded.text);
    } catch {
      // Ignored: the diagnostic itself reports that the file is unreadable.
    }
  }
  return texts;
}

export async function noteDiagnostics(
  diagnostics: readonly Diagnostic[],
  sources: ReadonlyMap<string, string> | undefined,
  session: Session,
  minSeverity: "info" | "warning" = "warning",
): Promise<void> {
  const printed = diagnostics.filter(({ severity }) => severity !== "info" || minSeverity === "info");
  if (printed.length > 0) session.note((await renderDiagnostics(printed, sources)).trimEnd());
}

/** Prints the diagnostics on stderr. @throws CliError POLICY_INVALID, because an invalid policy is never applied */
export async function refuseErrors(
  diagnostics: readonly Diagnostic[],
  sources: ReadonlyMap<string, string> | undefined,
  session: Session,
  minSeverity: "info" | "warning" = "warning",
): Promise<void> {
  await noteDiagnostics(diagnostics, sources, session, minSeverity);
  // An error that is confined to one promise (`harms`) fails only that promise.
  const errors = countOf(
    diagnostics.filter(({ harms }) => harms === undefined),
    "error",
  );
  if (errors === 0) return;
  throw new CliError("POLICY_INVALID", `the policy has ${formatCount(errors, "error")}; nothing was changed`, {
    remedy: "Fix the errors above; `berth check FILE` shows them without applying the policy.",
  });
}
