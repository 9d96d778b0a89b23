import type { Diagnostic, RelatedPosition, Severity, SourcePosition } from "@berth/model";
import { unicodeSpaces } from "./character-class.ts";
import type { SourceText } from "./source-text.ts";

export interface FindingDetails {
  /** Suggested replacement, printed as "did you mean". */
  readonly hint?: string;
  readonly severity?: Severity;
  readonly related?: readonly RelatedPosition[];
}

/** Maximum number of diagnostics per file. The limit prevents a flood when a binary file is parsed by mistake. */
const findingsMax = 100;

export class DiagnosticSink {
  readonly #source: SourceText;
  readonly #findings: { readonly offset: number; readonly diagnostic: Diagnostic }[] = [];
  #dropped = 0;
  #droppedSeverity: Severity = "info";

  constructor(source: SourceText) {
    this.#source = source;
  }

  reportAt(code: string, position: SourcePosition, length: number, message: string, details?: FindingDetails): void {
    const start = this.#source.offsetOf(position);
    this.report(code, start, start + length, message, details);
  }

  /** `start` is the offset of the caret, and `end` is just past the last offending character. */
  report(code: string, start: number, end: number, message: string, details: FindingDetails = {}): void {
    if (this.#findings.length >= findingsMax) {
      this.#drop(details.severity ?? "error");
      return;
    }
    const length = Math.max(1, Math.min(end, this.#source.lineEnd(start)) - start);
    const diagnostic: Diagnostic = {
      severity: details.severity ?? "error",
      code,
      message: message + this.#unicodeSpaceNote(start),
      position: this.#source.positionAt(start),
      length,
      ...(details.hint === undefined ? {} : { hint: details.hint }),
      ...(details.related === undefined ? {} : { related: details.related }),
    };
    this.#findings.push({ offset: start, diagnostic });
  }

  /** A Unicode space outside strings is invisible but is lexed as part of a word, so the message points it out. */
  #unicodeSpaceNote(offset: number): string {
    const line = this.#source.text.slice(this.#source.lineStart(offset), this.#source.lineEnd(offset));
    const at = line.replace(/"[^"]*"|'[^']*'/g, (text) => "x".repeat(text.length)).search(unicodeSpaces);
    return at < 0
      ? ""
      : ` (column ${at + 1} of this line contains a no-break space or similar character: replace it with a plain space)`;
  }

  finish(): readonly Diagnostic[] {
    const sorted = this.#findings
      .sort((left, right) => left.offset - right.offset)
      .map((finding) => finding.diagnostic);
    if (this.#dropped > 0) {
      sorted.push({
        severity: this.#droppedSeverity,
        code: "POLICY_TOO_MANY_FINDINGS",
        message: `${this.#dropped} more findings are not shown; fix these first`,
        position: sorted.at(-1)?.position ?? this.#source.positionAt(0),
      });
    }
    return sorted;
  }

  #drop(severity: Severity): void {
    this.#dropped++;
    if (severity === "error" || this.#droppedSeverity === "info") this.#droppedSeverity = severity;
  }
}
