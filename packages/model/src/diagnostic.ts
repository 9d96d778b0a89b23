import type { SourcePosition } from "./source-position.ts";

/** An `error` makes the policy unusable, or only the part that {@link Diagnostic.harms} names. */
export type Severity = "error" | "warning" | "info";

/** A problem in user-written source text. Diagnostics are returned as values, never thrown. */
export interface Diagnostic {
  readonly severity: Severity;
  /** Stable upper-case code such as `POLICY_MISSING_SEMICOLON`. The message may change between releases. */
  readonly code: string;
  /** One sentence that states the problem and its remedy. */
  readonly message: string;
  readonly position: SourcePosition;
  /** Number of columns to underline, at least 1. @default 1 */
  readonly length?: number;
  /** Suggested replacement, printed as "did you mean". */
  readonly hint?: string;
  /** With `promise`, only one promise fails and the rest of the policy remains usable. @default the whole policy */
  readonly harms?: "promise";
  /** The guest that a finding about storage concerns. */
  readonly guest?: string;
  /** The path or volume of the disk that such a finding concerns. */
  readonly disk?: string;
  /** Other positions involved, such as the first of two contradictory promises. */
  readonly related?: readonly RelatedPosition[];
}

export interface RelatedPosition {
  readonly position: SourcePosition;
  readonly message: string;
}
