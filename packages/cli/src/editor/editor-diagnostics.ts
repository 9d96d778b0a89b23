import type { Diagnostic, SourcePosition } from "@berth/model";
import { DiagnosticSeverity, type Diagnostic as EditorDiagnostic, type Range } from "vscode-languageserver/node";

const severities = {
  error: DiagnosticSeverity.Error,
  warning: DiagnosticSeverity.Warning,
  info: DiagnosticSeverity.Information,
} as const;

export function editorDiagnostics(
  diagnostics: readonly Diagnostic[],
  uriOf: (file: string) => string,
): ReadonlyMap<string, EditorDiagnostic[]> {
  const byFile = new Map<string, EditorDiagnostic[]>();
  for (const { severity, code, message, position, length, hint, related } of diagnostics) {
    const uri = uriOf(position.file);
    const found = byFile.get(uri) ?? [];
    byFile.set(uri, found);
    found.push({
      source: "berth",
      severity: severities[severity],
      code,
      message: hint === undefined ? message : `${message}\ndid you mean \`${hint}\`?`,
      range: rangeOf(position, length),
      relatedInformation: (related ?? []).map((other) => ({
        message: other.message,
        location: { uri: uriOf(other.position.file), range: rangeOf(other.position) },
      })),
    });
  }
  return byFile;
}

function rangeOf({ line, column }: SourcePosition, length = 1): Range {
  const start = { line: line - 1, character: column - 1 };
  return { start, end: { ...start, character: start.character + length } };
}
