/**
 * Maps an offset in a promise's XML to a position in the user's files. For XML from a file this is direct. Inline XML
 * was unquoted and had its variables expanded, so its string literal is located in the policy source again: the lines
 * correspond, and a column is exact if nothing before it on that line was expanded.
 */
import type { EnvironmentSpec, SourcePosition } from "@berth/model";
import { offsetOf, positionOf } from "./xml-problem.ts";

export type SourceLookup = (file: string) => string | undefined;

/** Falls back to the attribute's position if the XML is not a literal in the policy. */
export function positionInSpec(spec: EnvironmentSpec, offset: number, source?: SourceLookup): SourcePosition {
  const { line, column } = positionOf(spec.xml, offset);
  if (spec.path !== undefined) return { file: spec.path, line, column };
  const policy = source?.(spec.position.file);
  const start = policy === undefined ? undefined : literalStart(policy, spec.position);
  if (policy === undefined || start === undefined) return spec.position;
  const first = positionOf(policy, start);
  const policyLine = first.line + line - 1;
  const policyColumn = line === 1 ? first.column + column - 1 : column;
  const written = policy.split("\n")[policyLine - 1];
  if (written === undefined) return spec.position;
  const expanded = spec.xml.split("\n")[line - 1] ?? "";
  const before = written.slice(line === 1 ? first.column - 1 : 0);
  const clampedColumn = Math.min(policyColumn, written.length + 1);
  return {
    file: spec.position.file,
    line: policyLine,
    column: sameUntil(before, expanded, column) ? policyColumn : clampedColumn,
  };
}

function sameUntil(written: string, expanded: string, column: number): boolean {
  return written.slice(0, column - 1) === expanded.slice(0, column - 1);
}

/** Returns the offset of the first character inside the attribute's string literal, if that literal is a definition. */
function literalStart(policy: string, from: SourcePosition): number | undefined {
  const offset = offsetOf(policy, from.line, from.column);
  const before = /^(?:env_spec(?:_file)?)?(?:\s|=>|#[^\n]*\n)*(["'`])\s*[<{]/.exec(policy.slice(offset, offset + 4096));
  if (before === null) return undefined;
  return offset + before[0].indexOf(before[1] ?? '"') + 1;
}
