/** Renders `file:line:column: severity: message [CODE]`, the source line with a caret, and the hint, as plain text. */
import { type Diagnostic, formatPosition, type SourcePosition } from "@berth/model";

/** Maximum width of the source excerpt in UTF-16 code units: a terminal's width minus the gutter. */
const widthMax = 110;

/** The result has no final newline. Without `source`, the contents of the diagnostic's file, it shows no excerpt. */
export function renderDiagnostic(diagnostic: Diagnostic, source?: string): string {
  const { position, severity, message, code, hint } = diagnostic;
  const lines = [`${formatPosition(position)}: ${severity}: ${message} [${code}]`];
  const gutter = " ".repeat(String(position.line).length);
  if (source !== undefined) lines.push(...renderSourceLine(position, diagnostic.length ?? 1, source));
  if (hint !== undefined) lines.push(`  ${gutter} = did you mean \`${hint}\`?`);
  for (const related of diagnostic.related ?? []) {
    lines.push(`  ${gutter} = ${formatPosition(related.position)}: ${related.message}`);
  }
  return lines.join("\n");
}

function renderSourceLine(position: SourcePosition, length: number, source: string): readonly string[] {
  const line = lineOf(source, position.line);
  if (line === undefined) return [];
  const caretAt = Math.min(position.column - 1, line.length);
  const from = windowStart(caretAt, length, line.length);
  const to = Math.min(line.length, from + widthMax);
  const shown = `${from > 0 ? "..." : ""}${printable(line.slice(from, to))}${to < line.length ? "..." : ""}`;
  const before = (from > 0 ? "   " : "") + blanksLike(line.slice(from, caretAt));
  const carets = "^".repeat(Math.max(1, Math.min(length, to - caretAt)));
  const gutter = String(position.line);
  return [`  ${gutter} | ${shown}`, `  ${" ".repeat(gutter.length)} | ${before}${carets}`];
}

/** The excerpt of a long line starts where the caret and some preceding text stay visible. */
function windowStart(caretAt: number, length: number, lineLength: number): number {
  if (lineLength <= widthMax) return 0;
  const wanted = Math.min(length, widthMax / 2);
  return Math.max(0, Math.min(caretAt + wanted + 10 - widthMax, lineLength - 1));
}

function lineOf(source: string, line: number): string | undefined {
  let start = 0;
  for (let done = 1; done < line; done++) {
    const newline = source.indexOf("\n", start);
    if (newline === -1) return undefined;
    start = newline + 1;
  }
  const end = source.indexOf("\n", start);
  const text = source.slice(start, end === -1 ? source.length : end);
  return text.endsWith("\r") ? text.slice(0, -1) : text;
}

/** Replaces each control character except tab with a middle dot, because a terminal would interpret it. */
function printable(text: string): string {
  let result = "";
  for (const unit of text.split("")) result += isControl(unit.charCodeAt(0)) && unit !== "\t" ? "\u00b7" : unit;
  return result;
}

function isControl(code: number): boolean {
  return code < 32 || (code >= 127 && code < 160) || code === 0x2028 || code === 0x2029 || isDirectionMark(code);
}

/** Bidirectional control characters reorder text on screen, which could disguise what a policy does. */
function isDirectionMark(code: number): boolean {
  return (code >= 0x202a && code <= 0x202e) || (code >= 0x2066 && code <= 0x2069);
}

/** Returns whitespace as wide as `text`. Tabs are kept so that the caret lines up at any tab width. */
function blanksLike(text: string): string {
  return text.replaceAll(/[^\t]/g, " ");
}
